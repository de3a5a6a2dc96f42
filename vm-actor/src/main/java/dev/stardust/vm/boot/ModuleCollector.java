package dev.stardust.vm.boot;

import dev.stardust.chunk.format.CheckedTar;
import dev.stardust.chunk.format.Compressed;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.util.Comparator;
import java.util.List;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;

/**
 * Collects a kernel's modules and writes a reproducible tar of {@code lib/modules/VERSION} that contains only modules
 * and depmod's files.
 */
final class ModuleCollector {
    private static final int MAX_FILES = 20_000;
    private static final long MAX_BYTES = 2L << 30;
    private static final int MAX_DIRECTORIES = 64;
    private static final FileTime NO_TIME = FileTime.from(0, TimeUnit.SECONDS);

    /** Splits a path in a tar or package into the kernel version and the path below it. */
    private static final Pattern NAME =
            Pattern.compile("(?:usr/)?lib/modules/([0-9A-Za-z][0-9A-Za-z._+~-]{0,99})/(.+)");

    private static final Pattern WANTED = Pattern.compile(
            "modules\\.[A-Za-z0-9._-]{1,40}|([A-Za-z0-9_+][A-Za-z0-9_.,+@=-]{0,99}/){0,16}[A-Za-z0-9_+][A-Za-z0-9_.,+@=-]{0,99}\\.ko(\\.(xz|gz|zst))?");

    private final Path root;
    private final TreeSet<String> versions = new TreeSet<>();
    private int files;
    private long bytes;

    /** Collects modules in {@code root}, an empty directory. */
    ModuleCollector(Path root) {
        this.root = root;
    }

    /**
     * Adds a file if it is a module or one of depmod's files.
     *
     * @param name the path relative to the tree's root
     */
    void add(String name, InputStream content) throws IOException {
        Matcher path = NAME.matcher(name);
        if (!path.matches() || !WANTED.matcher(path.group(2)).matches()) {
            return;
        }
        if (++files > MAX_FILES) {
            throw new BadKernelException("there are more than " + MAX_FILES + " modules");
        }
        versions.add(path.group(1));
        if (versions.size() > MAX_DIRECTORIES) {
            throw new BadKernelException("there are modules for more than " + MAX_DIRECTORIES + " kernels");
        }
        // The patterns ensure that no path component starts with a dot.
        Path file = root.resolve("lib/modules").resolve(path.group(1)).resolve(path.group(2));
        Files.createDirectories(file.getParent());
        try (OutputStream out = Files.newOutputStream(file, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            byte[] part = new byte[1 << 16];
            for (int n = content.read(part); n >= 0; n = content.read(part)) {
                bytes += n;
                if (bytes > MAX_BYTES) {
                    throw new BadKernelException("the modules are larger than " + MAX_BYTES + " bytes in total");
                }
                out.write(part, 0, n);
            }
        }
    }

    /** Adds the modules in a tar, which may be compressed. */
    void addTar(Path file) throws IOException {
        try (InputStream packed = Files.newInputStream(file);
                CheckedTar tar = new CheckedTar(Compressed.unpacked(packed), StandardCharsets.UTF_8)) {
            for (TarArchiveEntry e = tar.getNextEntry(); e != null; e = tar.getNextEntry()) {
                if (e.isFile()) {
                    add(normal(e.getName()), tar);
                }
            }
            tar.verifyRest();
        } catch (IOException | IllegalArgumentException e) {
            throw BadKernelException.unreadable(file, e);
        }
    }

    /** Strips leading {@code /} and {@code ./} from a tar entry's name. */
    static String normal(String name) {
        return name.replaceFirst("^(\\./|/)+", "");
    }

    /**
     * Adds a directory that either contains {@code lib/modules} or is the VERSION directory itself. Links are not
     * followed.
     */
    void addDirectory(Path directory) throws IOException {
        Path base = directory.toRealPath();
        boolean tree =
                Files.isDirectory(base.resolve("lib/modules")) || Files.isDirectory(base.resolve("usr/lib/modules"));
        Path start = !tree || Files.isDirectory(base.resolve("lib/modules"), LinkOption.NOFOLLOW_LINKS)
                ? base
                : base.resolve("usr");
        String before = tree ? "" : "lib/modules/" + base.getFileName() + "/";
        Path top = tree ? start.resolve("lib/modules") : start;
        try (Stream<Path> walk = Files.walk(top)) {
            for (Path file : (Iterable<Path>) walk::iterator) {
                if (Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
                    try (InputStream in = Files.newInputStream(file, LinkOption.NOFOLLOW_LINKS)) {
                        add(before + start.relativize(file), in);
                    }
                }
            }
        }
    }

    /**
     * Returns the kernel version that the modules belong to.
     *
     * @param kernel the kernel's version, empty if unknown
     * @throws BadKernelException if there are no modules for it
     */
    String version(String kernel) throws BadKernelException {
        if (kernel.isEmpty() && versions.size() == 1) {
            return versions.first();
        }
        if (!versions.contains(kernel)) {
            throw new BadKernelException(
                    versions.isEmpty()
                            ? "found no kernel modules: specify a directory or tar archive of lib/modules/VERSION"
                            : "the modules are for " + String.join(", ", versions) + ", but the kernel version is "
                                    + (kernel.isEmpty() ? "unknown" : kernel));
        }
        return kernel;
    }

    boolean isEmpty() {
        return versions.isEmpty();
    }

    /** Writes the tar for one version. Runs depmod first if its files are missing, as they are in a package. */
    void writeTar(String version, Path tar) throws IOException {
        Path directory = root.resolve("lib/modules").resolve(version);
        if (!Files.exists(directory.resolve("modules.dep"))) {
            Tool.run(
                    "kmod",
                    "to compute kernel module dependencies",
                    List.of(Tool.ofSystem("depmod"), "-b", root.toString(), version),
                    new ToolSandbox().write(root));
        }
        List<Path> all;
        try (Stream<Path> walk = Files.walk(directory)) {
            all = walk.filter(Files::isRegularFile)
                    .sorted(Comparator.comparing(Path::toString))
                    .toList();
        }
        try (TarArchiveOutputStream out = new TarArchiveOutputStream(
                new BufferedOutputStream(Files.newOutputStream(tar), 1 << 16), StandardCharsets.UTF_8.name())) {
            out.setLongFileMode(TarArchiveOutputStream.LONGFILE_POSIX);
            for (Path file : all) {
                TarArchiveEntry entry =
                        new TarArchiveEntry(root.relativize(file).toString());
                entry.setSize(Files.size(file));
                entry.setMode(0100644);
                entry.setLastModifiedTime(NO_TIME);
                entry.setIds(0, 0);
                out.putArchiveEntry(entry);
                Files.copy(file, out);
                out.closeArchiveEntry();
            }
        }
    }
}
