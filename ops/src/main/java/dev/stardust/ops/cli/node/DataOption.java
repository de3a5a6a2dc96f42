package dev.stardust.ops.cli.node;

import dev.stardust.ops.cli.context.DataDirectory;
import dev.stardust.ops.setup.ShellText;
import java.nio.file.Path;
import picocli.CommandLine.Option;

/** The option that selects the node of this machine by its data directory. */
final class DataOption {
    @Option(
            names = "--data",
            paramLabel = "DIR",
            description = "Set the data directory (default: $STARDUST_DATA, else /var/lib/stardust for root and"
                    + " ~/.local/share/stardust for other users).")
    private Path data;

    boolean isGiven() {
        return data != null;
    }

    Path path() {
        return data != null ? data : DataDirectory.defaultPath();
    }

    /** Returns a command, such as {@code stardust up}, for the same data directory. */
    String command(String name) {
        return command(name, data);
    }

    /** @param directory null for the default */
    static String command(String name, Path directory) {
        return "stardust " + name + (directory == null ? "" : " --data " + ShellText.quote(directory.toAbsolutePath()));
    }
}
