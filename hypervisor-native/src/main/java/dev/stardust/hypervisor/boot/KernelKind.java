package dev.stardust.hypervisor.boot;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Detects the format of a kernel file: Linux bzImage, Multiboot or ELF. */
public final class KernelKind {
    private static final int VERSION_POINTER = 0x20e;
    private static final int SETUP_START = 0x200;
    private static final int MAX_VERSION_BYTES = 128;

    /** The formats. */
    public enum Format {
        BZ_IMAGE,
        MULTIBOOT_2,
        MULTIBOOT_1,
        ELF_WITH_PVH,
        ELF_WITHOUT_PVH
    }

    private KernelKind() {}

    /**
     * Returns a short description of each format that the file matches, or an empty list if it is not a kernel.
     *
     * @throws BootException if the file cannot be read, or is a kernel that cannot be booted
     */
    public static List<String> of(Path path) {
        return List.copyOf(describe(path).values());
    }

    /** Like {@link #of}, but returns the formats themselves. */
    public static Set<Format> formats(Path path) {
        return describe(path).keySet();
    }

    private static Map<Format, String> describe(Path path) {
        Map<Format, String> kinds = new EnumMap<>(Format.class);
        try (BootFile file = BootFile.open("file", path)) {
            if (BzImage.matches(file)) {
                BzImage.parse(file);
                kinds.put(Format.BZ_IMAGE, "Linux bzImage, version " + version(file));
            }
            if (Multiboot2Header.offset(file) >= 0) {
                kinds.put(Format.MULTIBOOT_2, "Multiboot 2 kernel");
            }
            if (Multiboot1.offset(file) >= 0) {
                kinds.put(Format.MULTIBOOT_1, "Multiboot 1 kernel");
            }
            if (kinds.isEmpty() && Elf64.matches(file)) {
                boolean pvh = PvhBoot.hasEntry(Elf64.parse(file));
                kinds.put(
                        pvh ? Format.ELF_WITH_PVH : Format.ELF_WITHOUT_PVH,
                        "64-bit ELF kernel " + (pvh ? "with" : "without") + " PVH entry");
            } else if (!kinds.isEmpty() && MultibootKernel.matches(file)) {
                MultibootKernel.find(file);
            }
        }
        return kinds;
    }

    /** Reads the kernel's version string, up to the first space, from its real-mode part. */
    private static String version(BootFile file) {
        long at = SETUP_START
                + Short.toUnsignedLong(file.read(VERSION_POINTER, Short.BYTES).getShort(0));
        if (at == SETUP_START || !file.contains(at, MAX_VERSION_BYTES)) {
            return "unknown";
        }
        ByteBuffer text = file.read(at, MAX_VERSION_BYTES);
        byte[] bytes = new byte[MAX_VERSION_BYTES];
        text.get(0, bytes);
        return new String(bytes, StandardCharsets.ISO_8859_1).split("[^!-~]", 2)[0];
    }
}
