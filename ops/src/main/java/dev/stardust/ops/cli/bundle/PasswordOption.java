package dev.stardust.ops.cli.bundle;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Terminal;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import picocli.CommandLine.Option;

/** Reads the password of an encrypted bundle from a file or a terminal prompt. */
final class PasswordOption {
    private static final int SHORTEST = 8;

    @Option(
            names = "--password-file",
            paramLabel = "FILE",
            description = "Read the password of an encrypted bundle from the first line of this file (default: prompt"
                    + " for it).")
    private Path file;

    boolean given() {
        return file != null;
    }

    /** Reads the password of an existing bundle. */
    char[] read(String name) throws IOException {
        return file == null ? typed("Password for " + name + ": ") : ofFile();
    }

    /** Reads a new password. At a prompt, it must be typed twice. */
    char[] choose(String name) throws IOException {
        char[] password = read(name);
        if (password.length < SHORTEST) {
            throw new CliException(
                    CliException.USAGE,
                    "the password must have at least " + SHORTEST
                            + " characters, because anyone who has the file can try to guess it");
        }
        if (file == null && !Arrays.equals(password, typed("Repeat the password: "))) {
            throw new CliException(CliException.USAGE, "the passwords do not match: try again");
        }
        return password;
    }

    private char[] ofFile() throws IOException {
        return Files.readAllLines(file).stream().findFirst().orElse("").toCharArray();
    }

    private static char[] typed(String prompt) {
        boolean terminal = Terminal.isTerminal(0) && Terminal.isTerminal(1);
        char[] password = terminal ? System.console().readPassword("%s", prompt) : null;
        if (password == null) {
            throw new CliException(
                    CliException.USAGE, "cannot prompt for a password without a terminal: use --password-file");
        }
        return password;
    }
}
