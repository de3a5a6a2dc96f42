package dev.stardust.vm.spec;

import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Parses the deployment file fields that make up a {@link Workload}: command, environment, secrets and health check.
 */
final class WorkloadFields {
    private static final int MAX_ARGUMENTS = 256;
    private static final int MAX_VARIABLES = 1_024;
    private static final int MAX_TEXT = 4096;
    private static final int MAX_COMMAND_BYTES = 64 << 10;
    static final int MAX_SECONDS = 3600;
    static final int MAX_RETRIES = 10_000;
    private static final int MAX_PORT = 65_535;

    private static final int DEFAULT_INTERVAL_S = 10;
    private static final int DEFAULT_TIMEOUT_S = 5;
    private static final int DEFAULT_RETRIES = 3;

    private static final Pattern TEXT = Pattern.compile("[^\\x00]{0," + MAX_TEXT + "}");
    private static final Pattern VARIABLE = Pattern.compile("[^=\\s\\p{Cntrl}]{1,128}");
    private static final Pattern PATH = Pattern.compile("/[^\\x00]{0,4000}");
    private static final Pattern USER = Pattern.compile("[A-Za-z0-9_.:-]{1,100}");

    /** As a list, this field holds arguments for the image's entry point. As a string, it is a kernel command line. */
    static final String ARGUMENTS = "args";

    private WorkloadFields() {}

    /** Errors are recorded in the reader. */
    static Workload read(FieldReader in) {
        SecretFields secrets = new SecretFields();
        Stream.of("command", "env", ARGUMENTS).forEach(field -> secrets.replaceIn(in, field));
        Workload.Builder workload = Workload.builder()
                .command(texts(in, "command"))
                .variables(variables(in, secrets))
                .folder(in.text("workdir", null, PATH, "an absolute path in the guest"))
                .user(in.text("user", null, USER, "a user name or id in the guest"))
                .secrets(secrets.readSecrets(in))
                .terminal(in.flag("tty", false))
                .input(in.flag("stdin", false))
                .health(health(in, secrets))
                .args(in.isList(ARGUMENTS) ? texts(in, ARGUMENTS) : null)
                .setup(SetupFields.read(in));
        secrets.readFiles(in);
        Workload read = workload.stored(secrets.uses()).build();
        requireFits(in, read);
        return read;
    }

    private static Map<String, String> variables(FieldReader in, SecretFields secrets) {
        Map<String, String> all = new LinkedHashMap<>(
                in.texts("env", MAX_VARIABLES, VARIABLE, TEXT, "expected an environment variable like 'NAME: value'"));
        YamlNode node = in.map("envFrom");
        if (node != null) {
            FieldReader from = new FieldReader(in.errors(), in.path("envFrom"), node);
            secrets.readVariables(from);
            from.texts("names", MAX_VARIABLES, VARIABLE, "the name of a variable")
                    .forEach(name -> all.putIfAbsent(name, SecretUse.FROM_VARIABLES));
            if (!from.has("names")) {
                from.error("names", "missing required field: expected the variables to take from the secret");
            }
            from.finish();
        }
        if (all.size() > MAX_VARIABLES) {
            in.error("env", "expected at most " + MAX_VARIABLES + " variables, got " + all.size());
        }
        return all;
    }

    /** The image and the secrets may add more, which is known only when the command starts. */
    private static void requireFits(FieldReader in, Workload workload) {
        long bytes = Stream.of(
                        workload.command().stream(),
                        Stream.ofNullable(workload.args()).flatMap(List::stream),
                        workload.variables().entrySet().stream().map(each -> each.getKey() + "=" + each.getValue()))
                .flatMap(texts -> texts)
                .mapToLong(text -> text.getBytes(StandardCharsets.UTF_8).length)
                .sum();
        if (bytes > MAX_COMMAND_BYTES) {
            in.error(
                    workload.variables().isEmpty() ? "command" : "env",
                    "the command, its arguments and its variables have " + bytes + " bytes, but the limit is "
                            + MAX_COMMAND_BYTES + ". Pass large values in 'files' or in a volume");
        }
    }

    private static HealthCheck health(FieldReader in, SecretFields secrets) {
        YamlNode node = in.map("health");
        if (node == null) {
            return null;
        }
        FieldReader health = new FieldReader(in.errors(), in.path("health"), node);
        secrets.replaceIn(health, "command");
        List<String> command = texts(health, "command");
        int port = health.wholeNumber("port", 0, 1, MAX_PORT);
        boolean heartbeat = health.flag("heartbeat", false);
        boolean image = health.flag("image", false);
        if (command.isEmpty() && !health.has("port") && !heartbeat && !image) {
            health.error(
                    "command",
                    "missing required field: a health check needs 'command', 'port', 'heartbeat' or 'image'");
        } else if (Stream.of(!command.isEmpty(), port > 0, heartbeat, image)
                        .filter(given -> given)
                        .count()
                > 1) {
            health.error(
                    port > 0 ? "port" : heartbeat ? "heartbeat" : "image",
                    "a health check can have only one of 'command', 'port', 'heartbeat' and 'image'");
        }
        int startPeriodS = health.wholeNumber("startPeriodS", 0, 0, MAX_SECONDS);
        HealthCheck check = new HealthCheck(
                command.isEmpty() && !image
                        ? List.of(HealthCheck.BUILT_IN, "--check", Integer.toString(port))
                        : command,
                health.wholeNumber("intervalS", image ? 0 : DEFAULT_INTERVAL_S, 1, MAX_SECONDS),
                health.wholeNumber("timeoutS", image ? 0 : DEFAULT_TIMEOUT_S, 1, MAX_SECONDS),
                health.wholeNumber("retries", image ? 0 : DEFAULT_RETRIES, 1, MAX_RETRIES),
                health.has("startPeriodS") ? startPeriodS : null,
                health.flag("restart", true) ? null : false);
        health.finish();
        return check;
    }

    private static List<String> texts(FieldReader in, String field) {
        return in.texts(field, MAX_ARGUMENTS, TEXT, "a string of at most " + MAX_TEXT + " characters");
    }
}
