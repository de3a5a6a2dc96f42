package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/**
 * The main command of a VM and its environment, which the guest agent runs. Unset parts come from the image.
 *
 * @param command the program and its arguments; empty to use the image's command, if any
 * @param variables environment variables, added to the image's
 * @param folder the working directory, or null
 * @param user the user name or id, optionally followed by :GROUP, or null
 * @param secrets host files to provide in the guest's {@code /run/secrets}, keyed by their name in the guest
 * @param terminal whether the command gets a terminal
 * @param input whether standard input stays open
 * @param health the health check, or null
 * @param args arguments appended to the command, or to the image's entry point instead of its default arguments;
 *     null if unset
 * @param entrypoint for an image, how many leading elements of the command are the entry point; null for none
 * @param setup other guest settings, or null
 * @param stored the uses of the cluster's secrets, or null. Variables and commands hold their placeholders
 */
public record Workload(
        List<String> command,
        Map<String, String> variables,
        String folder,
        String user,
        Map<String, String> secrets,
        boolean terminal,
        boolean input,
        HealthCheck health,
        List<String> args,
        Integer entrypoint,
        GuestSetup setup,
        @JsonInclude(JsonInclude.Include.NON_NULL) List<SecretUse> stored) {
    /** Takes everything from the image. */
    public static final Workload OF_IMAGE = builder().build();

    public Workload {
        command = List.copyOf(command);
        variables = Collections.unmodifiableMap(new LinkedHashMap<>(variables));
        secrets = Collections.unmodifiableMap(new LinkedHashMap<>(secrets));
        args = args == null ? null : List.copyOf(args);
        stored = stored == null || stored.isEmpty() ? null : List.copyOf(stored);
    }

    /** Returns this workload with its unset parts taken from the image's. */
    public Workload over(Workload image) {
        Map<String, String> all = new LinkedHashMap<>(image.variables());
        all.putAll(variables);
        return builder()
                .command(command(image))
                .variables(all)
                .folder(folder == null ? image.folder() : folder)
                .user(user == null ? image.user() : user)
                .secrets(secrets)
                .terminal(terminal)
                .input(input)
                .health(health == null ? image.health() : health)
                .setup(GuestSetup.over(setup, image.setup()))
                .stored(stored)
                .build();
    }

    /**
     * Follows container rules: a command replaces the image's whole command, while arguments alone keep its entry
     * point.
     */
    private List<String> command(Workload image) {
        if (command.isEmpty() && args == null) {
            return image.command();
        }
        int kept = image.entrypoint() == null
                ? 0
                : Math.min(image.entrypoint(), image.command().size());
        List<String> all = new ArrayList<>(command.isEmpty() ? image.command().subList(0, kept) : command);
        all.addAll(args == null ? List.of() : args);
        return all;
    }

    /** Returns a copy with other secrets. */
    public Workload withSecrets(Map<String, String> others) {
        return toBuilder().secrets(others).build();
    }

    /** Returns the uses of the cluster's secrets, never null. */
    public List<SecretUse> secretUses() {
        return stored == null ? List.of() : stored;
    }

    /** Returns a copy with other versions of the cluster's secrets. */
    public Workload withVersions(Function<SecretUse, String> version) {
        return toBuilder()
                .stored(secretUses().stream()
                        .map(use -> use.at(version.apply(use)))
                        .toList())
                .build();
    }

    /** Whether the guest gets a secret of a host or of the cluster. */
    public boolean hasSecrets() {
        return !secrets.isEmpty() || stored != null;
    }

    /** Returns the guest settings, never null. */
    public GuestSetup guest() {
        return setup == null ? GuestSetup.NONE : setup;
    }

    /** Returns a builder with the defaults. */
    public static Builder builder() {
        return new Builder();
    }

    /** Returns a builder with the values of this record. */
    public Builder toBuilder() {
        return builder()
                .command(command)
                .variables(variables)
                .folder(folder)
                .user(user)
                .secrets(secrets)
                .terminal(terminal)
                .input(input)
                .health(health)
                .args(args)
                .entrypoint(entrypoint)
                .setup(setup)
                .stored(stored);
    }

    /** Creates and copies this record. */
    public static final class Builder {
        private List<String> command = List.of();
        private Map<String, String> variables = Map.of();
        private String folder;
        private String user;
        private Map<String, String> secrets = Map.of();
        private boolean terminal;
        private boolean input;
        private HealthCheck health;
        private List<String> args;
        private Integer entrypoint;
        private GuestSetup setup;
        private List<SecretUse> stored;

        private Builder() {}

        public Builder command(List<String> value) {
            command = value;
            return this;
        }

        public Builder variables(Map<String, String> value) {
            variables = value;
            return this;
        }

        public Builder folder(String value) {
            folder = value;
            return this;
        }

        public Builder user(String value) {
            user = value;
            return this;
        }

        public Builder secrets(Map<String, String> value) {
            secrets = value;
            return this;
        }

        public Builder terminal(boolean value) {
            terminal = value;
            return this;
        }

        public Builder input(boolean value) {
            input = value;
            return this;
        }

        public Builder health(HealthCheck value) {
            health = value;
            return this;
        }

        public Builder args(List<String> value) {
            args = value;
            return this;
        }

        public Builder entrypoint(Integer value) {
            entrypoint = value;
            return this;
        }

        public Builder setup(GuestSetup value) {
            setup = value;
            return this;
        }

        public Builder stored(List<SecretUse> value) {
            stored = value;
            return this;
        }

        public Workload build() {
            return new Workload(
                    command,
                    variables,
                    folder,
                    user,
                    secrets,
                    terminal,
                    input,
                    health,
                    args,
                    entrypoint,
                    setup,
                    stored);
        }
    }
}
