package dev.stardust.chaos.fault;

import dev.stardust.chaos.External;
import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;

/**
 * Shifts the wall clock and delays the disk syncs of one node process, through the preloaded library {@code shim.c}.
 * The machine's real clock is never changed.
 */
final class Shim {
    private static final int BUILD_TIMEOUT_S = 60;

    // Field offsets of struct dials in shim.c.
    private static final int SHIFT_S = 0;
    private static final int SYNC_MS = 8;
    private static final int DELAYED_SYNCS = 16;
    private static final int BYTES = 24;

    private final Path library;
    private final Path file;
    private final ByteBuffer dials;

    /** @param file the control file, which is created and shared with the node */
    Shim(Path library, Path file) throws IOException {
        this.library = library;
        this.file = file;
        try (RandomAccessFile shared = new RandomAccessFile(file.toFile(), "rw")) {
            dials = shared.getChannel()
                    .map(FileChannel.MapMode.READ_WRITE, 0, BYTES)
                    .order(ByteOrder.nativeOrder());
        }
    }

    /** Compiles the library into a directory. */
    static Path build(Path directory) throws IOException {
        Path source = directory.resolve("shim.c");
        Path library = directory.resolve("shim.so");
        try (InputStream text = Shim.class.getResourceAsStream("shim.c")) {
            Files.copy(text, source);
        }
        External.run(
                BUILD_TIMEOUT_S,
                List.of(
                        "gcc",
                        "-O2",
                        "-shared",
                        "-fPIC",
                        "-Wall",
                        "-Wextra",
                        "-Werror",
                        "-o",
                        library.toString(),
                        source.toString(),
                        "-ldl"));
        return library;
    }

    /** Adds the preloaded library to a node's command. The node's workers do not inherit it. */
    List<String> wrap(List<String> command) {
        return Stream.concat(Stream.of("env", "LD_PRELOAD=" + library, "STARDUST_SHIM=" + file), command.stream())
                .toList();
    }

    /** Sets the offset of the node's wall clock from the real one. */
    void shiftClock(Duration ahead) {
        dials.putLong(SHIFT_S, ahead.toSeconds());
    }

    void delaySyncs(Duration each) {
        dials.putLong(SYNC_MS, each.toMillis());
    }

    long delayedSyncs() {
        return dials.getLong(DELAYED_SYNCS);
    }
}
