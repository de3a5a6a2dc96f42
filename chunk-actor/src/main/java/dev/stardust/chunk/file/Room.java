package dev.stardust.chunk.file;

import dev.stardust.chunk.store.FreeSpaceReserve;
import java.io.IOException;
import java.nio.file.Path;

/**
 * The free-space reserve for temporary files, under its former name.
 *
 * @deprecated kept for compatibility; use {@link FreeSpaceReserve}
 */
@Deprecated
public final class Room {
    private final FreeSpaceReserve reserve;

    public Room(Path folder) {
        reserve = new FreeSpaceReserve(folder);
    }

    public void took(long bytes) throws IOException {
        reserve.recordWrite(bytes);
    }

    public static long missing(Path folder, long bytes) {
        return FreeSpaceReserve.missing(folder, bytes);
    }

    public static void require(Path folder) throws IOException {
        FreeSpaceReserve.require(folder);
    }
}
