package dev.stardust.vm.spec;

import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Parses the deployment file fields that make up a {@link Workload}: command, environment, secrets and health check.
 */
final class WorkloadFields {
    private static final int MAX_ARGUMENTS = 256;
    private static final int MAX_VARIABLES = 256;
    private static final int MAX_SECRETS = 32;
    private static final int MAX_TEXT = 4096;
    private static final int MAX_SECONDS = 3600;
    private static final int MAX_RETRIES = 100;
    private static final int MAX_PORT = 65_535;

    private static final int DEFAULT_INTERVAL_S = 10;
    private static final int DEFAULT_TIMEOUT_S = 5;
    private static final int DEFAULT_RETRIES = 3;

    private static final Pattern TEXT = Pattern.compile("[^\\x00]{0," + MAX_TEXT + "}");
    private static final Pattern VARIABLE = Pattern.compile("[A-Za-z_][A-Za-z0-9_]{0,127}");
    private static final Pattern SECRET = Pattern.compile("[A-Za-z0-9_][A-Za-z0-9._-]{0,63}");
    private static final Pattern PATH = Pattern.compile("/[^\\x00]{0,4000}");
    private static final Pattern USER = Pattern.compile("[A-Za-z0-9_.:-]{1,100}");

    /** As a list, this field holds arguments for the image's entry point. As a string, it is a kernel command line. */
    static final String ARGUMENTS = "args";

    private WorkloadFields() {}

    /** Errors are recorded in the reader. */
    static Workload read(FieldReader in) {
        return Workload.builder()
                .command(texts(in, "command"))
                .variables(in.texts(
                        "env", MAX_VARIABLES, VARIABLE, TEXT, "expected an environment variable like 'NAME: value'"))
                .folder(in.text("workdir", null, PATH, "an absolute path in the guest"))
                .user(in.text("user", null, USER, "a user name or id in the guest"))
                .secrets(in.texts(
                        "secrets",
                        MAX_SECRETS,
                        SECRET,
                        PATH,
                        "expected a secret like 'name: /absolute/path/on/the/host'"))
                .terminal(in.flag("tty", false))
                .input(in.flag("stdin", false))
                .health(health(in))
                .args(in.isList(ARGUMENTS) ? texts(in, ARGUMENTS) : null)
                .setup(SetupFields.read(in))
                .build();
    }

    private static HealthCheck health(FieldReader in) {
        Node node = in.map("health");
        if (node == null) {
            return null;
        }
        FieldReader health = new FieldReader(in.errors(), in.path("health"), node);
        List<String> command = texts(health, "command");
        int port = health.wholeNumber("port", 0, 1, MAX_PORT);
        boolean heartbeat = health.flag("heartbeat", false);
        if (command.isEmpty() && !health.has("port") && !heartbeat) {
            health.error("command", "missing required field: a health check needs 'command', 'port' or 'heartbeat'");
        } else if (Stream.of(!command.isEmpty(), port > 0, heartbeat)
                        .filter(given -> given)
                        .count()
                > 1) {
            health.error(
                    port > 0 ? "port" : "heartbeat",
                    "a health check can have only one of 'command', 'port' and 'heartbeat'");
        }
        HealthCheck check = new HealthCheck(
                command.isEmpty() ? List.of(HealthCheck.BUILT_IN, "--check", Integer.toString(port)) : command,
                health.wholeNumber("intervalS", DEFAULT_INTERVAL_S, 1, MAX_SECONDS),
                health.wholeNumber("timeoutS", DEFAULT_TIMEOUT_S, 1, MAX_SECONDS),
                health.wholeNumber("retries", DEFAULT_RETRIES, 1, MAX_RETRIES));
        health.finish();
        return check;
    }

    private static List<String> texts(FieldReader in, String field) {
        return in.texts(field, MAX_ARGUMENTS, TEXT, "a string of at most " + MAX_TEXT + " characters");
    }
}
