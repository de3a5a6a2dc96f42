package dev.stardust.vm.boot;

import dev.stardust.vm.boot.VolumeFiles.Entry;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Finds the kernel and initrd that a disk image would boot. It tries the boot loader entries, then the file names in
 * {@code /boot}, then unified kernel images.
 */
final class KernelFinder {
    private static final String PREFIX = "vmlinuz-";
    private static final String PLAIN = "vmlinuz";
    private static final int MAX_TEXT_BYTES = 1 << 16;
    private static final int MAX_ENTRIES = 64;
    private static final long MAX_INITRD_BYTES = 512L << 20;

    private static final Pattern KERNEL = Pattern.compile(PREFIX + "([0-9A-Za-z][0-9A-Za-z._+~-]{0,99})");
    private static final Pattern NOT_WANTED = Pattern.compile(".*(rescue|kdump|\\.old$|\\.bak$|\\.efi\\.signed$).*");
    private static final Pattern PART = Pattern.compile("[0-9]+|[^0-9]+");

    private final Path directory;
    private final List<String> notes;

    /** A kernel that was found without an initrd. */
    private String alone;

    /**
     * Creates a finder.
     *
     * @param directory the directory for the copies
     * @param notes receives messages for the user
     */
    KernelFinder(Path directory, List<String> notes) {
        this.directory = directory;
        this.notes = notes;
    }

    /**
     * A directory that may contain kernels.
     *
     * @param before the path prefix of its files: {@code boot/}, or empty
     * @param above the entries of the parent directory, where a link may point to the default kernel
     */
    record Directory(VolumeFiles files, String before, List<Entry> entries, List<Entry> above) {
        Directory(VolumeFiles files, String before, List<Entry> above) throws IOException {
            this(files, before, files.list(before.replace("/", "")), above);
        }
    }

    /** Copies the kernel and initrd from one of these directories. Returns null if none has both. */
    FoundSystem.OwnKernel find(List<Directory> folders) throws IOException {
        for (Search search : List.<Search>of(this::byMenu, this::byName, this::unified)) {
            for (Directory each : folders) {
                FoundSystem.OwnKernel found = search.in(each);
                if (found != null) {
                    return found;
                }
            }
        }
        if (alone != null) {
            notes.add("the image has the kernel " + alone + " but no matching initrd");
        }
        return null;
    }

    private interface Search {
        FoundSystem.OwnKernel in(Directory directory) throws IOException;
    }

    private Path kernel() {
        return directory.resolve("own-kernel");
    }

    private Path initrd() {
        return directory.resolve("own-initrd");
    }

    private FoundSystem.OwnKernel byMenu(Directory in) throws IOException {
        Map<String, String> variables = new HashMap<>();
        for (String grub : List.of("grub2/grubenv", "grub/grubenv")) {
            Optional<Entry> file = in.files().find(in.before() + grub).filter(Entry::isFile);
            if (file.isPresent()) {
                variables.putAll(LoaderEntry.variables(in.files().text(file.get(), MAX_TEXT_BYTES)));
            }
        }
        String chosen = variables.getOrDefault("saved_entry", "") + ".conf";
        List<Entry> menu = in.files().list(in.before() + "loader/entries").stream()
                .filter(e -> e.isFile()
                        && e.name().endsWith(".conf")
                        && !NOT_WANTED.matcher(e.name()).matches())
                .sorted(Comparator.comparing((Entry e) -> e.name().equals(chosen))
                        .thenComparing(Entry::name, KernelFinder::compare)
                        .reversed())
                .limit(MAX_ENTRIES)
                .toList();
        for (Entry file : menu) {
            LoaderEntry entry = LoaderEntry.of(in.files().text(file, MAX_TEXT_BYTES), variables);
            Optional<Entry> linux = file(in, entry.linux());
            List<Entry> initrds = new ArrayList<>();
            for (String path : entry.initrds()) {
                file(in, path).ifPresent(initrds::add);
            }
            if (linux.isPresent()
                    && !initrds.isEmpty()
                    && initrds.size() == entry.initrds().size()) {
                in.files().copy(linux.get(), kernel(), KernelImage.MAX_PACKED_BYTES);
                copy(in.files(), initrds);
                String version = linux.get().name().replaceFirst("^" + PREFIX, "");
                return new FoundSystem.OwnKernel(version, kernel(), initrd(), GrubCommandLine.ofLine(entry.options()));
            }
        }
        return null;
    }

    /** A menu's paths are relative either to its partition or to the root file system. */
    private static Optional<Entry> file(Directory in, String path) throws IOException {
        String below = path.replaceFirst("^/+", "");
        String name = below.substring(below.lastIndexOf('/') + 1);
        for (String each : List.of(below, in.before() + name)) {
            Optional<Entry> found =
                    name.isEmpty() ? Optional.empty() : in.files().find(each);
            if (found.isPresent() && found.get().isFile()) {
                return found;
            }
        }
        return Optional.empty();
    }

    /** Concatenates the initrds, aligning each to four bytes as Linux requires. */
    private void copy(VolumeFiles files, List<Entry> initrds) throws IOException {
        long left = MAX_INITRD_BYTES;
        files.copy(initrds.get(0), initrd(), left);
        for (Entry more : initrds.subList(1, initrds.size())) {
            left -= Files.size(initrd());
            Path next = directory.resolve("next-initrd");
            files.copy(more, next, left);
            try (OutputStream out = Files.newOutputStream(initrd(), StandardOpenOption.APPEND)) {
                out.write(new byte[(int) (-Files.size(initrd()) & 3)]);
                Files.copy(next, out);
            }
            Files.delete(next);
        }
    }

    private FoundSystem.OwnKernel byName(Directory each) throws IOException {
        for (String version : versions(each)) {
            String name = version.isEmpty() ? PLAIN : PREFIX + version;
            Optional<Entry> initrd = initrd(each, version);
            if (initrd.isEmpty()) {
                alone = alone == null ? name : alone;
                continue;
            }
            each.files().copy(file(each.entries(), name).orElseThrow(), kernel(), KernelImage.MAX_PACKED_BYTES);
            each.files().copy(initrd.get(), initrd(), MAX_INITRD_BYTES);
            return new FoundSystem.OwnKernel(version, kernel(), initrd(), null);
        }
        return null;
    }

    private FoundSystem.OwnKernel unified(Directory in) throws IOException {
        for (String where : List.of("EFI/Linux", "efi/EFI/Linux")) {
            List<Entry> images = in.files().list(in.before() + where).stream()
                    .filter(e -> e.isFile()
                            && e.name().toLowerCase(Locale.ROOT).endsWith(".efi")
                            && !NOT_WANTED.matcher(e.name()).matches())
                    .sorted(Comparator.comparing(Entry::name, KernelFinder::compare)
                            .reversed())
                    .limit(MAX_ENTRIES)
                    .toList();
            for (Entry file : images) {
                Path copy = directory.resolve("unified");
                in.files().copy(file, copy, MAX_INITRD_BYTES + KernelImage.MAX_PACKED_BYTES);
                UnifiedKernel image = UnifiedKernel.open(copy);
                if (image.has(UnifiedKernel.KERNEL) && image.has(UnifiedKernel.INITRD)) {
                    image.copy(UnifiedKernel.KERNEL, kernel());
                    image.copy(UnifiedKernel.INITRD, initrd());
                    String words = GrubCommandLine.ofLine(image.text(UnifiedKernel.WORDS, MAX_TEXT_BYTES));
                    String version = image.text(UnifiedKernel.VERSION, 100).replaceAll("[^!-~]", "?");
                    Files.delete(copy);
                    return new FoundSystem.OwnKernel(
                            version.isEmpty() ? file.name() : version, kernel(), initrd(), words);
                }
                Files.delete(copy);
            }
        }
        return null;
    }

    /** Returns the kernel versions in a directory: the one that a link points to, then newest first. */
    private static List<String> versions(Directory in) throws IOException {
        List<String> versions = new ArrayList<>();
        for (Entry e : in.entries()) {
            Matcher name = KERNEL.matcher(e.name());
            if (e.isFile() && name.matches() && !NOT_WANTED.matcher(e.name()).matches()) {
                versions.add(name.group(1));
            }
        }
        boolean plain = file(in.entries(), PLAIN).isPresent();
        versions.sort(
                Comparator.comparing((String v) -> v, KernelFinder::compare).reversed());
        if (plain) {
            versions.add(""); // A plain vmlinuz comes last, because it is usually just a link to one of the others.
        }
        for (List<Entry> where : List.of(in.entries(), in.above())) {
            for (Entry e : where) {
                if (e.isLink() && e.name().equals("vmlinuz")) {
                    String target = in.files().target(e).orElse("");
                    String version =
                            target.substring(target.lastIndexOf('/') + 1).replaceFirst("^" + PREFIX, "");
                    if (versions.remove(version)) {
                        versions.add(0, version);
                    }
                }
            }
        }
        return versions;
    }

    /** Tries the initrd names of Debian and Ubuntu, Fedora, SUSE and Alpine. */
    private static Optional<Entry> initrd(Directory in, String version) {
        if (version.isEmpty()) {
            return Stream.of("initrd.img", "initrd", "initramfs.img", "initramfs")
                    .flatMap(name -> file(in.entries(), name).stream())
                    .findFirst();
        }
        for (String name : List.of(
                "initrd.img-" + version,
                "initramfs-" + version + ".img",
                "initrd-" + version,
                "initramfs-" + version)) {
            Optional<Entry> found = file(in.entries(), name);
            if (found.isPresent()) {
                return found;
            }
        }
        return Optional.empty();
    }

    private static Optional<Entry> file(List<Entry> in, String name) {
        return in.stream()
                .filter(e -> e.isFile() && e.name().equals(name) && e.sizeBytes() > 0)
                .findFirst();
    }

    /** Compares versions numerically: 6.1.0-9 comes before 6.1.0-18. */
    static int compare(String one, String other) {
        Matcher a = PART.matcher(one);
        Matcher b = PART.matcher(other);
        while (true) {
            boolean moreA = a.find();
            boolean moreB = b.find();
            if (!moreA || !moreB) {
                return Boolean.compare(moreA, moreB);
            }
            int order = comparePart(a.group(), b.group());
            if (order != 0) {
                return order;
            }
        }
    }

    private static int comparePart(String a, String b) {
        boolean numbers = Character.isDigit(a.charAt(0)) && Character.isDigit(b.charAt(0));
        if (!numbers) {
            return a.compareTo(b);
        }
        return new java.math.BigInteger(a).compareTo(new java.math.BigInteger(b));
    }
}
