package dev.stardust.ops.cli.context;

import dev.stardust.ops.setup.launch.ServiceGroup;
import java.nio.file.Files;
import java.nio.file.Path;

/** The default location of a node's data directory. */
public final class DataDirectory {
    private static final Path SYSTEM = Path.of("/var/lib/stardust");

    private DataDirectory() {}

    /** {@code $STARDUST_DATA}, else {@code /var/lib/stardust} for root and the {@link ServiceGroup}, and
     * {@code ~/.local/share/stardust} for others. */
    public static Path defaultPath() {
        String named = CliContext.current().variable("STARDUST_DATA");
        if (named != null) {
            return CliContext.current().path(named);
        }
        return Files.isWritable(SYSTEM.getParent()) || (Files.isReadable(SYSTEM) && ServiceGroup.owns(SYSTEM))
                ? SYSTEM
                : Path.of(System.getProperty("user.home"), ".local/share/stardust");
    }
}
