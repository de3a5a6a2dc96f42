package dev.stardust.vm.storage;

import dev.stardust.chunk.volume.Volume;
import dev.stardust.hypervisor.boot.ImageReader;
import dev.stardust.hypervisor.boot.IsoBootConfig;
import dev.stardust.hypervisor.boot.IsoImage;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import org.agrona.BufferUtil;

/** Extracts the kernel and initrd from an ISO image that is stored in a {@link Volume}. */
public final class IsoVolume {
    private static final int COPY_BYTES = 256 << 10;

    private IsoVolume() {}

    /**
     * Copies the files that the ISO's boot loader would boot into a directory, as {@code kernel} and {@code initrd}.
     *
     * @param name the ISO's name in error messages
     * @param entry number, title or id of a boot menu entry; null for the default entry
     * @throws dev.stardust.hypervisor.boot.BootException if nothing is bootable; the message lists what was found
     */
    public static IsoBootConfig.Extracted extract(String name, Volume volume, String entry, Path directory)
            throws IOException {
        try (IsoImage iso = new IsoImage(name, reader(volume), volume.sizeBytes())) {
            IsoBootConfig config = IsoBootConfig.find(iso);
            IsoBootConfig.Entry chosen = config.choose(entry);
            Files.deleteIfExists(directory.resolve("kernel"));
            Files.deleteIfExists(directory.resolve("initrd"));
            return config.extract(iso, chosen, directory);
        }
    }

    /** Reads through a direct buffer, because volumes read only into native memory. */
    private static ImageReader reader(Volume volume) {
        ByteBuffer between = ByteBuffer.allocateDirect(COPY_BYTES);
        long address = BufferUtil.address(between);
        return (offset, into) -> {
            if (offset < 0 || offset > volume.sizeBytes() - into.remaining()) {
                throw new EOFException("read beyond the end of the ISO image at byte " + volume.sizeBytes());
            }
            long at = offset;
            while (into.hasRemaining()) {
                int length = Math.min(COPY_BYTES, into.remaining());
                volume.read(at, address, length);
                into.put(between.clear().limit(length));
                at += length;
            }
        };
    }
}
