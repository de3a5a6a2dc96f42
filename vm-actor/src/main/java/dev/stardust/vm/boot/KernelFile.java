package dev.stardust.vm.boot;

import dev.stardust.hypervisor.boot.BootException;
import dev.stardust.hypervisor.boot.KernelKind;
import dev.stardust.hypervisor.boot.KernelKind.Format;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * A kernel in the form in which it is stored: decompressed if both hypervisors can boot that form, otherwise unchanged.
 *
 * @param version as printed by {@code uname -r}; empty if unknown
 * @param file the kernel
 * @param unpacked whether a bzImage was converted to an ELF file
 * @param original the bzImage that was converted, or null
 */
public record KernelFile(String version, Path file, boolean unpacked, Path original) {
    /** Describes a kernel without its original. */
    public KernelFile(String version, Path file, boolean unpacked) {
        this(version, file, unpacked, null);
    }

    /**
     * Validates a kernel and decompresses it if possible.
     *
     * @param source a bzImage or an ELF file
     * @param directory the directory for the decompressed kernel
     * @throws BadKernelException if it is damaged or not bootable
     */
    public static KernelFile of(Path source, Path directory) throws IOException {
        long size = Files.size(source);
        byte[] begin;
        try (InputStream in = Files.newInputStream(source)) {
            begin = in.readNBytes(Integer.BYTES);
        }
        if (KernelImage.startsAsElf(begin, begin.length)) {
            requireSize(source, size, KernelImage.MAX_BYTES);
            requireFormat(source, Format.ELF_WITH_PVH, Format.ELF_WITHOUT_PVH);
            return new KernelFile(KernelImage.versionOfElf(source).orElse(""), source, false);
        }
        requireSize(source, size, KernelImage.MAX_PACKED_BYTES);
        KernelImage image = new KernelImage(Files.readAllBytes(source));
        if (!image.isBzImage()) {
            throw new BadKernelException(
                    source + " is not a Linux kernel for x86-64: specify a bzImage (vmlinuz) or an ELF file (vmlinux)");
        }
        requireFormat(source, Format.BZ_IMAGE);
        String version = image.version().orElse("");
        Optional<Path> elf = image.isUnpackable() ? unpacked(source, image, directory) : Optional.empty();
        return new KernelFile(version, elf.orElse(source), elf.isPresent(), elf.isPresent() ? source : null);
    }

    /** Returns empty if the ELF file has no PVH entry point, which QEMU needs. */
    private static Optional<Path> unpacked(Path source, KernelImage image, Path directory) throws IOException {
        Path elf = directory.resolve("vmlinux");
        try {
            image.unpack(elf);
        } catch (BadKernelException e) {
            throw new BadKernelException(source + ": " + e.getMessage(), e);
        }
        if (formats(elf).contains(Format.ELF_WITH_PVH)) {
            return Optional.of(elf);
        }
        Files.delete(elf);
        return Optional.empty();
    }

    private static void requireSize(Path source, long size, long mostBytes) throws BadKernelException {
        if (size > mostBytes) {
            throw new BadKernelException(
                    source + " is too large for a kernel: it has " + size + " bytes, and the limit is " + mostBytes);
        }
    }

    private static void requireFormat(Path source, Format... accepted) throws BadKernelException {
        if (Stream.of(accepted).noneMatch(formats(source)::contains)) {
            throw new BadKernelException(source + " is not a Linux kernel for x86-64");
        }
    }

    private static Set<Format> formats(Path file) throws BadKernelException {
        try {
            return KernelKind.formats(file);
        } catch (BootException e) {
            throw new BadKernelException(e.getMessage(), e);
        }
    }
}
