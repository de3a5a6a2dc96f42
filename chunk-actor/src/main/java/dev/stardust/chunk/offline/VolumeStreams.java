package dev.stardust.chunk.offline;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.Volume;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Path;

/** Copies data between volumes and streams or files. */
public final class VolumeStreams {
    private static final int PIECE_BYTES = 1 << 20;

    private VolumeStreams() {}

    /** Copies a range, which must lie inside the volume. */
    public static void read(Volume volume, long offset, long length, OutputStream to) throws IOException {
        try (NativeBuffer piece = new NativeBuffer(PIECE_BYTES)) {
            byte[] bytes = new byte[PIECE_BYTES];
            long end = offset + length;
            for (long at = offset; at < end; ) {
                int n = (int) Math.min(PIECE_BYTES, end - at);
                volume.read(at, piece.address(), n);
                NativeBuffer.copy(piece.address(), bytes, 0, n);
                to.write(bytes, 0, n);
                at += n;
            }
        }
    }

    /**
     * Writes a stream to the volume, flushes, and returns the bytes written.
     *
     * @throws IOException if the stream does not fit after {@code offset}; the part that fits has then been written
     */
    public static long write(Volume volume, long offset, InputStream from) throws IOException {
        try (NativeBuffer piece = new NativeBuffer(PIECE_BYTES)) {
            long at = offset;
            for (byte[] bytes = from.readNBytes(PIECE_BYTES); bytes.length > 0; bytes = from.readNBytes(PIECE_BYTES)) {
                int n = (int) Math.min(bytes.length, volume.sizeBytes() - at);
                NativeBuffer.copy(bytes, 0, piece.address(), n);
                volume.write(at, piece.address(), n);
                at += n;
                if (n < bytes.length) {
                    volume.flush();
                    throw new IOException("the input does not fit: the volume ends at " + volume.sizeBytes()
                            + ", so only " + (at - offset) + " bytes were written");
                }
            }
            volume.flush();
            return at - offset;
        }
    }

    /**
     * Writes a volume into a new sparse file, which is there whole or not at all.
     *
     * @throws java.nio.file.FileAlreadyExistsException when the file is there
     */
    public static void export(Volume volume, Path target, Progress progress) throws IOException {
        NewFile.write(target, file -> {
            copy(volume, file, progress);
            file.sync();
        });
    }

    private static void copy(Volume volume, NativeFile file, Progress progress) throws IOException {
        file.truncate(volume.sizeBytes());
        try (NativeBuffer piece = new NativeBuffer(PIECE_BYTES)) {
            for (long at = 0; at < volume.sizeBytes(); ) {
                int n = (int) Math.min(PIECE_BYTES, volume.sizeBytes() - at);
                volume.read(at, piece.address(), n);
                if (!NativeBuffer.isZero(piece.address(), n)) {
                    file.write(at, piece.address(), n);
                }
                at += n;
                progress.bytes(at, volume.sizeBytes());
            }
        }
    }
}
