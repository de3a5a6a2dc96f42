package dev.stardust.chunk.format;

import dev.stardust.chunk.format.FileNode.Kind;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads the files of an ext2, ext3 or ext4 image with debugfs, without mounting it. Files are requested by inode
 * number, so that file names from a malicious image never appear in a command.
 */
public final class ExtFiles {
    private static final long ROOT = 2;
    private static final int MAX_DEPTH = 1000;
    private static final int MAX_FILES = 20_000_000;

    /** Two lists of stamps within these limits fit a node's memory. */
    public static final int MOST_STAMPS = 200_000;

    public static final int MOST_PATH_CHARACTERS = 20_000_000;

    /** The echo that debugfs prints before the response to each request of a script. */
    private static final Pattern REQUEST = Pattern.compile("debugfs: [a-z_]+ .*<([0-9]+)>.*");

    /** {@code ls -p}: inode, mode, owner, group, name, size. */
    private static final Pattern NAME =
            Pattern.compile("/([0-9]{1,10})/([0-7]{1,6})/(-?[0-9]{1,10})/(-?[0-9]{1,10})/([^/]*)/([0-9]{0,18})/");

    private static final Pattern TIME = Pattern.compile(" *mtime: 0x([0-9a-f]{8})(?::([0-9a-f]{8}))? .*");
    private static final Pattern CHANGED = Pattern.compile(" *ctime: 0x([0-9a-f:]{8,17}) .*");
    private static final Pattern DEVICE =
            Pattern.compile("(?:\\(New-style\\) )?Device major/minor number: ([0-9]{1,9}):([0-9]{1,9}) .*");
    private static final Pattern TARGET = Pattern.compile("Fast link dest: \"(.*)\"");
    private static final String XATTRS = "Extended attributes:";

    /** The name is printable ASCII without the characters that debugfs, {@link #REQUEST} or a pax record would misread. */
    private static final Pattern XATTR = Pattern.compile(" +([a-z]+\\.[ -~&&[^\"<=^]]+?) \\([0-9]+\\).*");

    /** How debugfs prints a UTF-8 sequence. It cannot be asked for such a name. */
    private static final Pattern NOT_ASCII = Pattern.compile("M-.M-");

    private final Path image;

    /** What debugfs expects after the image's path. */
    private final String options;

    private final int mostFiles;
    private final Path directory;
    private final MergedTree tree = new MergedTree();
    private final Map<Long, FileNode> nodes = new LinkedHashMap<>();
    private final Map<Long, Long> sizes = new LinkedHashMap<>();
    private int names;

    private ExtFiles(Path image, String options, Path directory, int mostFiles) {
        this.options = options;
        this.mostFiles = mostFiles;
        this.image = image;
        this.directory = directory;
    }

    /**
     * Writes all files as a reproducible tar with extended attributes, and closes the stream.
     *
     * @param directory a directory for temporary files, which the caller must clean up
     * @throws BadArchiveException if the image has no such file system, or a damaged one
     */
    public static void writeTar(Path image, Path directory, OutputStream to) throws IOException {
        MergedTree tree = new ExtFiles(image, "", directory, MAX_FILES).read(name -> true);
        FileNode root = tree.root();
        // mke2fs sets the root's time to the creation time. Clear it to make the tar reproducible.
        root.owned(root.mode(), root.uid(), root.gid(), 0);
        try (TreeTar tar = new TreeTar(to, true)) {
            tar.write(tree);
        }
    }

    /**
     * A file's fingerprint for detecting changes.
     *
     * @param mark changes when the file is written, replaced or given another owner; a directory's mark ignores its
     *     contents
     */
    public record Stamp(long sizeBytes, String mark) {}

    /**
     * Returns the stamps of all files by path, without reading their content. Directory paths end with a slash.
     *
     * @param image a path without question marks
     * @param startByte the file system's offset in the image
     * @throws BadArchiveException also if there are too many files for a node's memory
     */
    public static SortedMap<String, Stamp> stamps(Path image, long startByte, Path directory) throws IOException {
        return FileStamps.of(list(image, startByte, directory));
    }

    /** Reads the tree without the content of its files, and with only the extended attributes that overlayfs follows. */
    static FileNode list(Path image, long startByte, Path directory) throws IOException {
        ExtFiles files = new ExtFiles(image, "?offset=" + startByte, directory, MOST_STAMPS);
        files.readNames();
        files.readXattrs(files.describe(), Overlay::affectsLookup);
        files.nodes.forEach((inode, node) -> node.with(new Copied(files.copy(inode), files.sizes.get(inode))));
        return files.tree.root();
    }

    /** Reads the tree for a layer. The content of its files is copied to {@code directory}. */
    static FileNode extract(Path image, Path directory) throws IOException {
        return new ExtFiles(image, "", directory, Erofs.MAX_FILES)
                .read(name -> !Overlay.isPrivate(name) || Overlay.affectsLookup(name))
                .root();
    }

    private void statAll(Answer answer) throws IOException {
        runDebugfs(nodes.keySet().stream().map(inode -> "stat <" + inode + ">").toList(), answer);
    }

    private void readNames() throws IOException {
        nodes.put(ROOT, tree.root());
        List<Long> level = List.of(ROOT);
        for (int depth = 0; !level.isEmpty(); depth++) {
            if (depth > MAX_DEPTH) {
                throw new BadArchiveException("directories are nested more than " + MAX_DEPTH + " levels deep");
            }
            level = list(level);
        }
        if (!sizes.containsKey(ROOT)) {
            throw new BadArchiveException("the disk does not contain an ext2, ext3 or ext4 file system");
        }
    }

    private MergedTree read(Predicate<String> wantedXattrs) throws IOException {
        readNames();
        // mke2fs creates lost+found in every file system, and only e2fsck needs it.
        FileNode.Child lost = tree.root().children().get("lost+found");
        if (lost != null && lost.node().isDirectory() && lost.node().children().isEmpty()) {
            tree.root().children().remove("lost+found");
            nodes.values().remove(lost.node());
        }
        Map<Long, List<String>> xattrs = describe();
        copyContents();
        readXattrs(xattrs, wantedXattrs);
        return tree;
    }

    /** Adds the entries of these directories to the tree, and returns their subdirectories. */
    private List<Long> list(List<Long> folders) throws IOException {
        List<Long> next = new ArrayList<>();
        runDebugfs(folders.stream().map(inode -> "ls -p <" + inode + ">").toList(), (inode, line) -> {
            Matcher m = NAME.matcher(line);
            if (!m.matches()) {
                if (!line.isBlank()) {
                    throw new BadArchiveException(
                            "cannot parse a directory entry that debugfs listed: " + printable(line));
                }
                return;
            }
            String name = FileNames.ofLatin1(m.group(5));
            long found = Long.parseLong(m.group(1));
            if (name.equals(".") && inode == ROOT) {
                sizes.put(ROOT, 0L);
                own(tree.root(), m);
            } else if (found != 0 && !name.equals(".") && !name.equals("..")) {
                put(nodes.get(inode), name, found, m, next);
            }
        });
        return next;
    }

    private void put(FileNode parent, String name, long inode, Matcher m, List<Long> folders)
            throws BadArchiveException {
        Kind kind = Kind.ofMode(Integer.parseInt(m.group(2), 8));
        if (kind == null) {
            return; // A socket, which a tar cannot hold and which is useless without its process.
        }
        FileNode node = nodes.get(inode);
        if (node == null) {
            node = own(new FileNode(kind), m);
            nodes.put(inode, node);
            sizes.put(inode, m.group(6).isEmpty() ? 0 : Long.parseLong(m.group(6)));
            if (kind == Kind.DIRECTORY) {
                folders.add(inode);
            }
        } else if (kind == Kind.DIRECTORY) {
            throw new BadArchiveException("the file system is damaged: a directory has two names");
        }
        if (++names > mostFiles) {
            throw new BadArchiveException("the file system has more than " + mostFiles + " files");
        }
        if (name.isEmpty()) {
            throw new BadArchiveException("the file system is damaged: a file has an empty name");
        }
        parent.children().put(name, new FileNode.Child(node, 0));
    }

    private static FileNode own(FileNode node, Matcher m) {
        return node.owned(
                Integer.parseInt(m.group(2), 8),
                Long.parseLong(m.group(3)) & 0xffff_ffffL,
                Long.parseLong(m.group(4)) & 0xffff_ffffL,
                0);
    }

    /** Reads times, device numbers and link targets. Returns the names of the extended attributes. */
    private Map<Long, List<String>> describe() throws IOException {
        Map<Long, List<String>> xattrs = new LinkedHashMap<>();
        statAll((inode, line) -> {
            FileNode node = nodes.get(inode);
            Matcher time = TIME.matcher(line);
            Matcher device = DEVICE.matcher(line);
            Matcher target = TARGET.matcher(line);
            Matcher xattr = XATTR.matcher(line);
            Matcher changed = CHANGED.matcher(line);
            if (changed.matches() && node.version().isEmpty()) {
                node.setVersion(inode + " " + changed.group(1));
            } else if (time.matches()) {
                // The two lowest bits of the extra field extend the seconds beyond 32 bits.
                long epochs = time.group(2) == null ? 0 : Long.parseLong(time.group(2), 16) & 3;
                node.owned(
                        node.mode(),
                        node.uid(),
                        node.gid(),
                        (epochs << 32) + Integer.parseUnsignedInt(time.group(1), 16));
            } else if (device.matches()) {
                node.device(Integer.parseInt(device.group(1)), Integer.parseInt(device.group(2)));
            } else if (target.matches() && node.kind() == Kind.SYMLINK) {
                node.to(FileNames.ofLatin1(target.group(1)));
            } else if (line.equals(XATTRS)) {
                xattrs.put(inode, new ArrayList<>());
            } else if (xattr.matches()
                    && xattrs.containsKey(inode)
                    && !NOT_ASCII.matcher(xattr.group(1)).find()) {
                xattrs.get(inode).add(xattr.group(1));
            }
        });
        return xattrs;
    }

    /** Copies the content of regular files, and of symbolic links that are too long for their inode. */
    private void copyContents() throws IOException {
        List<String> requests = new ArrayList<>();
        List<Long> copied = new ArrayList<>();
        // debugfs writes holes out.
        long bytes = sizes.values().stream()
                .reduce(
                        0L,
                        (sum, size) ->
                                sum + Math.min(size, Manifest.MAX_SIZE_BYTES - Math.min(sum, Manifest.MAX_SIZE_BYTES)));
        if (FreeSpaceReserve.missing(directory, bytes) > 0) {
            refuseOversizedFile();
            throw new DiskFullException(directory);
        }
        nodes.forEach((inode, node) -> {
            boolean file = node.kind() == Kind.REGULAR && sizes.get(inode) > 0;
            if (file || (node.kind() == Kind.SYMLINK && node.target().isEmpty())) {
                copied.add(inode);
                requests.add("dump <" + inode + "> \"" + copy(inode) + '"');
            }
        });
        runDebugfs(requests, (inode, line) -> {});
        for (long inode : copied) {
            FileNode node = nodes.get(inode);
            Path copy = copy(inode);
            boolean overlong = node.kind() == Kind.SYMLINK && sizes.get(inode) > MergedTree.MAX_PATH;
            if (overlong || !Files.exists(copy) || Files.size(copy) != sizes.get(inode)) {
                throw new BadArchiveException("the file system is damaged: inode " + inode + " cannot be read");
            }
            if (node.kind() == Kind.REGULAR) {
                node.with(new Copied(copy, sizes.get(inode)));
            } else {
                node.to(FileNames.of(Files.readAllBytes(copy)));
            }
        }
    }

    /** Names a file that cannot be copied even alone, which is usually a sparse one. */
    private void refuseOversizedFile() throws IOException {
        Map.Entry<Long, Long> largest = Collections.max(sizes.entrySet(), Map.Entry.comparingByValue());
        if (largest.getValue() > 1L << 30 && FreeSpaceReserve.missing(directory, largest.getValue()) > 0) {
            tree.walk((path, node) -> {
                if (node.equals(nodes.get(largest.getKey()))) {
                    throw new BadArchiveException("the host has no space to copy the file '"
                            + printable(path.substring(path.lastIndexOf('/') + 1)) + "' (" + (largest.getValue() >> 20)
                            + " MiB with its holes): remove it, or free space");
                }
            });
        }
    }

    private Path copy(long inode) {
        return directory.resolve("inode-" + inode);
    }

    /** File content in a temporary copy. */
    private record Copied(Path file, long sizeBytes) implements Content {
        @Override
        public void copyTo(OutputStream to) throws IOException {
            Files.copy(file, to);
        }
    }

    private void readXattrs(Map<Long, List<String>> names, Predicate<String> wanted) throws IOException {
        List<String> requests = new ArrayList<>();
        names.forEach((inode, all) -> {
            all.removeIf(wanted.negate());
            Collections.sort(all);
            for (int i = 0; i < all.size(); i++) {
                requests.add("ea_get -f \"" + copy(inode) + "." + i + "\" <" + inode + "> \"" + all.get(i) + '"');
            }
        });
        runDebugfs(requests, (inode, line) -> {});
        for (Map.Entry<Long, List<String>> of : names.entrySet()) {
            for (int i = 0; i < of.getValue().size(); i++) {
                Path value = Path.of(copy(of.getKey()) + "." + i);
                nodes.get(of.getKey())
                        .xattrs()
                        .put(of.getValue().get(i), Files.exists(value) ? Files.readAllBytes(value) : new byte[0]);
            }
        }
    }

    @FunctionalInterface
    private interface Answer {
        void line(long inode, String line) throws IOException;
    }

    /** Sends all requests in one run of debugfs, which skips the bitmaps (-c). */
    private void runDebugfs(List<String> requests, Answer answer) throws IOException {
        if (requests.isEmpty()) {
            return;
        }
        Path script = Files.write(directory.resolve("script"), requests, StandardCharsets.UTF_8);
        Tool.read(
                Ext4.PACKAGE,
                "to read the files of an image",
                List.of(Tool.ofSystem("debugfs"), "-c", "-f", script.toString(), image + options),
                new ToolSandbox().read(image).write(directory),
                stdout -> {
                    long inode = 0;
                    BufferedReader lines =
                            new BufferedReader(new InputStreamReader(stdout, StandardCharsets.ISO_8859_1));
                    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                        Matcher request = REQUEST.matcher(line);
                        if (request.matches()) {
                            inode = Long.parseLong(request.group(1));
                        } else if (nodes.containsKey(inode)) {
                            answer.line(inode, line);
                        }
                    }
                });
    }

    private static String printable(String line) {
        return line.substring(0, Math.min(line.length(), 100)).replaceAll("[^ -~]", "?");
    }
}
