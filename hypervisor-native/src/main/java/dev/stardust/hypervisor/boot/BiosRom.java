package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.memory.MemoryRegion;
import dev.stardust.hypervisor.memory.MemoryRegion.Kind;
import java.nio.file.Path;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * A BIOS ROM image, mapped so that it ends at 4 GiB in the guest. It is a copy, so later changes to the file cannot
 * affect the guest. The caller that opens it must close it.
 */
public final class BiosRom implements AutoCloseable {
    /** The guest-physical end address of the ROM. */
    public static final long END = 1L << 32;

    /** The pages that KVM reserves lie directly below a ROM of this size. */
    static final int MAX_BYTES = 256 << 10;

    private static final int UNIT_BYTES = 64 << 10;

    private final MappedMemory image;

    private BiosRom(MappedMemory image) {
        this.image = image;
    }

    /**
     * Reads an image.
     *
     * @throws BootException if it cannot be read or is not of a ROM's size
     */
    public static BiosRom open(Path path) {
        try (BootFile file = openFile(path)) {
            int size = (int) file.sizeBytes();
            MappedMemory image = MappedMemory.anonymous(size);
            try {
                new UnsafeBuffer(image.address(), size).putBytes(0, file.read(0, size), size);
            } catch (RuntimeException e) {
                image.close();
                throw e;
            }
            return new BiosRom(image);
        }
    }

    private static BootFile openFile(Path path) {
        BootFile file = BootFile.open("BIOS", path);
        try {
            check(file);
            return file;
        } catch (RuntimeException e) {
            file.close();
            throw e;
        }
    }

    /** Throws unless the file has a valid size for a BIOS image. */
    static void check(BootFile file) {
        long size = file.sizeBytes();
        if (size == 0 || size > MAX_BYTES || size % UNIT_BYTES != 0) {
            throw new BootException(
                    file.name() + " has " + size + " bytes, but a BIOS image must have 64, 128, 192 or 256 KiB");
        }
    }

    /** Returns the ROM's guest-physical region. */
    public MemoryRegion region() {
        return new MemoryRegion(Kind.ROM, END - image.length(), image.length(), image.address());
    }

    @Override
    public void close() {
        image.close();
    }
}
