package dev.stardust.ops.cli.support;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.setup.launch.TokenFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The clusters that this user has logged in to. Each is a directory with the files {@code node} and {@code token}, and
 * what verifies the node: the cluster's {@code authority.pem}, or {@code ca.pem} for the operator's own certificate.
 */
public final class Contexts {
    /** The node of this machine. */
    public static final String LOCAL = "local";

    public static final String OWN_CA = "ca.pem";

    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0,99}");

    private Contexts() {}

    private static Path root() {
        CliContext context = CliContext.current();
        String config = context.variable("XDG_CONFIG_HOME");
        String home = Objects.requireNonNullElse(context.variable("HOME"), System.getProperty("user.home"));
        return (config != null && config.startsWith("/") ? Path.of(config) : Path.of(home, ".config"))
                .resolve("stardust");
    }

    public static Path directory(String name) {
        if (!NAME.matcher(name).matches() || name.equals(LOCAL)) {
            throw new CliException(
                    CliException.USAGE,
                    "the name of a context must be letters, digits, '.', '_' and '-', other than '" + LOCAL + "'");
        }
        return root().resolve("contexts").resolve(name);
    }

    public static Path existing(String name) {
        if (!Files.exists(directory(name).resolve("node"))) {
            throw new CliException(
                    CliException.NOT_FOUND,
                    "there is no context " + name + ": run 'stardust login HOST', or 'stardust context use " + LOCAL
                            + "'");
        }
        return directory(name);
    }

    public static String current() {
        String named = CliContext.current().variable("STARDUST_CONTEXT");
        Path file = root().resolve("context");
        return named != null && !named.isEmpty() ? named : Files.isReadable(file) ? read(file) : LOCAL;
    }

    public static void use(String name) throws IOException {
        TokenFile.replace(root().resolve("context"), name);
    }

    public static List<String> names() throws IOException {
        Path all = root().resolve("contexts");
        try (Stream<Path> directories = Files.isDirectory(all) ? Files.list(all) : Stream.empty()) {
            return directories
                    .filter(directory -> Files.exists(directory.resolve("node")))
                    .map(directory -> directory.getFileName().toString())
                    .sorted()
                    .toList();
        }
    }

    public static String read(Path file) {
        try {
            return Files.readString(file).strip();
        } catch (IOException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot read " + file + ": check its permissions, or run 'stardust login' again");
        }
    }
}
