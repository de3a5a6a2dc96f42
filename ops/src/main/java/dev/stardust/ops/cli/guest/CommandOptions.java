package dev.stardust.ops.cli.guest;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CallerInput;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.TextFiles;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Option;

/**
 * Options that {@code run} and {@code exec} share for the command in the guest: input, terminal, environment, directory
 * and user.
 */
public final class CommandOptions {
    @Option(
            names = {"-i", "--interactive"},
            description = "Forward standard input to the command in the guest.")
    private boolean interactive;

    @Option(
            names = {"-t", "--tty"},
            description = "Allocate a pseudo-terminal of the same size as this terminal.")
    private boolean terminal;

    @Option(
            names = {"-e", "--env"},
            paramLabel = "NAME[=TEXT]",
            description = "Set an environment variable. NAME alone copies the value from your environment. Repeatable.")
    private List<String> variables = List.of();

    @Option(
            names = "--env-file",
            paramLabel = "FILE",
            converter = TextFiles.AsTyped.class,
            description = "Read environment variables from a file, one per line. Lines that start with # are ignored."
                    + " Repeatable.")
    private List<Path> files = List.of();

    @Option(
            names = {"-w", "--workdir"},
            paramLabel = "DIR",
            description = "Set the command's working directory in the guest (default: the image's for run, the user's"
                    + " home directory for exec).")
    private String directory;

    @Option(
            names = {"-u", "--user"},
            paramLabel = "USER[:GROUP]",
            description = "Run the command as this user (default: the image's user for run, root for exec).")
    private String user;

    public boolean interactive() {
        return interactive;
    }

    public boolean terminal() {
        return terminal;
    }

    public boolean given() {
        return interactive || terminal || directory != null || user != null || !variables.isEmpty() || !files.isEmpty();
    }

    /** Adds these options to an API request. */
    public void addTo(Map<String, Object> order) {
        Map<String, String> environment = variables.isEmpty() && files.isEmpty()
                ? Map.of()
                : environment(variables, files, CallerInput.environment());
        if (!environment.isEmpty()) {
            order.put("env", environment);
        }
        if (directory != null) {
            order.put("workdir", directory);
        }
        if (user != null) {
            order.put("user", user);
        }
        if (interactive) {
            order.put("stdin", true);
        }
    }

    /** Merges the variables from files and options. Options take precedence. */
    static Map<String, String> environment(List<String> variables, List<Path> files, Map<String, String> here) {
        Map<String, String> all = new LinkedHashMap<>();
        for (Path file : files) {
            if (file.toString().equals("-")) {
                CliContext.current().requirePlainJvm(); // The command may need one later, when the input is gone.
            }
            TextFiles.read(file)
                    .lines()
                    .map(String::stripLeading)
                    .filter(line -> !line.isBlank() && !line.startsWith("#"))
                    .forEach(line -> add(line, here, all));
        }
        variables.forEach(variable -> add(variable, here, all));
        return all;
    }

    private static void add(String text, Map<String, String> here, Map<String, String> into) {
        int equals = text.indexOf('=');
        String name = equals < 0 ? text : text.substring(0, equals);
        if (name.isEmpty()) {
            throw new CliException(
                    CliException.USAGE, "an environment variable must be NAME=TEXT or NAME, not '" + text + "'");
        }
        if (equals >= 0) {
            into.put(name, text.substring(equals + 1));
        } else if (here.containsKey(name)) {
            into.put(name, here.get(name));
        }
    }
}
