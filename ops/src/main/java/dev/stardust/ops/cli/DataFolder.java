package dev.stardust.ops.cli;

import java.nio.file.Files;
import java.nio.file.Path;

/** The default location of a node's data directory. */
public final class DataFolder {
    private DataFolder() {}

    /** {@code $STARDUST_DATA}, else {@code /var/lib/stardust} for root and {@code ~/.local/share/stardust} for others. */
    public static Path defaultPath() {
        String named = CliContext.current().variable("STARDUST_DATA");
        if (named != null) {
            return CliContext.current().path(named);
        }
        return Files.isWritable(Path.of("/var/lib"))
                ? Path.of("/var/lib/stardust")
                : Path.of(System.getProperty("user.home"), ".local/share/stardust");
    }
}
