package dev.stardust.vm.network;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;

/**
 * Sets up the LD_PRELOAD library (src/network/flows.c) that does the job of {@link ConnectionLimits} for passt and QEMU's
 * user network.
 */
@RunsIn(BOTH)
public final class FlowLimit {
    public static final String LIBRARY = "flows.so";

    /** The variable that gives {@link #tableSize} to the library, and to workers, which cannot read /proc. */
    public static final String TABLE_SIZE = "STARDUST_CONNTRACK_MAX";

    /** With this assignment in its environment, the library prints {@link #CONFIRMATION} when it is loaded. */
    static final String CONFIRM = "STARDUST_CONFIRM=1";

    static final String CONFIRMATION = "flows-limited";

    private FlowLimit() {}

    /** Returns the size of the host's connection-tracking table, or 0 if it has none or an unlimited one. */
    public static long tableSize() {
        String inherited = System.getenv(TABLE_SIZE);
        try {
            return Long.parseLong(
                    inherited != null
                            ? inherited
                            : Files.readAllLines(Path.of("/proc/sys/net/netfilter/nf_conntrack_max"))
                                    .get(0));
        } catch (IOException | NumberFormatException e) {
            return 0;
        }
    }

    /** Writes the library into a directory. */
    public static void write(Path directory) throws IOException {
        try (InputStream in = FlowLimit.class.getResourceAsStream(LIBRARY)) {
            Files.copy(in, directory.resolve(LIBRARY), StandardCopyOption.REPLACE_EXISTING);
        }
    }
}
