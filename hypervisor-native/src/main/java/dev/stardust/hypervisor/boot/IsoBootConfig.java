package dev.stardust.hypervisor.boot;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The Linux boot entries of one ISOLINUX or GRUB configuration in an ISO image. They allow booting the ISO's kernel
 * directly, without running its boot loader.
 */
public final class IsoBootConfig {
    /** The paths that boot loaders search or distributions use. */
    private static final List<String> ISOLINUX = List.of(
            "/boot/isolinux/isolinux.cfg",
            "/isolinux/isolinux.cfg",
            "/isolinux.cfg",
            "/boot/syslinux/syslinux.cfg",
            "/syslinux/syslinux.cfg",
            "/syslinux.cfg");

    private static final List<String> GRUB =
            List.of("/boot/grub/grub.cfg", "/boot/grub2/grub.cfg", "/grub/grub.cfg", "/EFI/BOOT/grub.cfg");

    private static final long MAX_KERNEL_BYTES = 512L << 20;
    private static final long MAX_INITRD_BYTES = 2L << 30;

    /** Linux accepts concatenated archives if each starts at a multiple of this value. */
    private static final int INITRD_ALIGNMENT = 4;

    private final String file;
    private final List<Entry> entries;

    /**
     * One Linux entry in an ISO image's boot menu.
     *
     * @param title the menu text
     * @param id the entry's name in the configuration; may be empty
     * @param isDefault whether this is the default entry; each configuration has one
     * @param kernel absolute path in the ISO
     * @param initrds absolute paths in the ISO, in load order
     * @param commandLine the kernel command line, without {@code initrd=}
     */
    public record Entry(
            String title, String id, boolean isDefault, String kernel, List<String> initrds, String commandLine) {
        public Entry {
            initrds = List.copyOf(initrds);
        }
    }

    /**
     * The kernel and initrd files extracted from an ISO boot entry, with their command line.
     *
     * @param initrd null if the entry has none
     */
    public record Extracted(Path kernel, Path initrd, String commandLine) {}

    private IsoBootConfig(String file, List<Entry> entries) {
        this.file = file;
        this.entries = List.copyOf(entries);
    }

    private interface Parser {
        List<Entry> parse(ConfigFiles files, String path, String text);
    }

    /**
     * Returns all boot configurations in the image, including those without a Linux entry.
     *
     * @throws BootException if a configuration cannot be read
     */
    public static List<IsoBootConfig> findAll(IsoImage image) {
        return Stream.concat(
                        ISOLINUX.stream().flatMap(path -> read(image, path, IsolinuxConfig::parse)),
                        GRUB.stream().flatMap(path -> read(image, path, GrubConfig::parse)))
                .toList();
    }

    private static Stream<IsoBootConfig> read(IsoImage image, String path, Parser parser) {
        ConfigFiles files = ConfigFiles.of(image);
        return files.read(path).map(text -> new IsoBootConfig(path, parser.parse(files, path, text))).stream();
    }

    /**
     * Returns the first configuration that has a Linux entry.
     *
     * @throws BootException if there is none; the message lists the configurations found
     */
    public static IsoBootConfig find(IsoImage image) {
        List<IsoBootConfig> all = findAll(image);
        return all.stream().filter(one -> !one.entries.isEmpty()).findFirst().orElseThrow(() -> {
            String found = all.stream().map(IsoBootConfig::file).collect(Collectors.joining(", "));
            return new BootException(image.name()
                    + (all.isEmpty()
                            ? " has no ISOLINUX or GRUB configuration in the standard locations"
                            : " has no Linux entry in its boot configuration (" + found + ")")
                    + ". Pass --kernel, or use --iso-boot=bios to run the ISO's own boot loader");
        });
    }

    /** Returns the path of the top-level configuration file in the ISO. */
    public String file() {
        return file;
    }

    public List<Entry> entries() {
        return entries;
    }

    /**
     * Selects an entry by number (from 1), title or id. Null selects the default entry.
     *
     * @throws BootException if there is no such entry; the message lists the available entries
     */
    public Entry choose(String which) {
        for (int i = 0; i < entries.size(); i++) {
            Entry entry = entries.get(i);
            if (which == null
                    ? entry.isDefault()
                    : which.equals(Integer.toString(i + 1))
                            || which.equalsIgnoreCase(entry.title())
                            || which.equalsIgnoreCase(entry.id())) {
                return entry;
            }
        }
        StringBuilder text = new StringBuilder(file + " has no entry " + which + ". Available entries:");
        for (int i = 0; i < entries.size(); i++) {
            text.append(i == 0 ? " " : ", ")
                    .append(i + 1)
                    .append(" (")
                    .append(entries.get(i).title())
                    .append(')');
        }
        throw new BootException(text.toString());
    }

    /**
     * Copies an entry's kernel and its concatenated initrds into a directory.
     *
     * @throws BootException if a file is missing from the ISO
     * @throws IOException if the directory cannot be written
     */
    public Extracted extract(IsoImage image, Entry entry, Path directory) throws IOException {
        Path kernel = directory.resolve("kernel");
        copy(image, List.of(entry.kernel()), MAX_KERNEL_BYTES, kernel);
        Path initrd = entry.initrds().isEmpty() ? null : directory.resolve("initrd");
        if (initrd != null) {
            copy(image, entry.initrds(), MAX_INITRD_BYTES, initrd);
        }
        return new Extracted(kernel, initrd, entry.commandLine());
    }

    private void copy(IsoImage image, List<String> paths, long maxBytes, Path target) throws IOException {
        List<IsoFile> sources = new ArrayList<>();
        for (String path : paths) {
            image.check(
                    image.find(path).isPresent(),
                    "has no file " + path + ", although its boot configuration " + file + " refers to it");
            sources.add(image.file(path));
        }
        long bytes = sources.stream().mapToLong(IsoFile::sizeBytes).sum();
        image.check(
                bytes <= maxBytes,
                "has " + bytes + " bytes in " + paths + ", which exceeds the limit of " + maxBytes + " bytes");
        try (FileChannel out = FileChannel.open(target, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            for (IsoFile source : sources) {
                out.write(ByteBuffer.allocate(Math.floorMod(-out.position(), INITRD_ALIGNMENT)));
                image.copy(source, out);
            }
        }
    }
}
