package dev.stardust.chunk.format;

import dev.stardust.chunk.format.FileNode.Kind;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * An in-memory file tree to which container image layers are applied in order. Paths and symbolic links are resolved
 * inside the tree, so an archive cannot escape from it.
 */
final class MergedTree implements TarLayer.Target {
    static final String WHITEOUT = ".wh.";
    static final String OPAQUE = ".wh..wh..opq";
    static final int MAX_LINKS = 40;
    static final int MAX_PATH = 4096;

    /** The nesting limit. Through symbolic links, a path can be deeper than any path in the archive. */
    static final int MAX_DEPTH = 1024;

    static final int MAX_NAME = 255;

    private final FileNode root;
    private int layer;
    private long files = 1;

    MergedTree() {
        this(new FileNode(Kind.DIRECTORY));
    }

    MergedTree(FileNode root) {
        this.root = root;
    }

    FileNode root() {
        return root;
    }

    /** Returns the number of entries added so far. */
    @Override
    public long files() {
        return files;
    }

    /** Receives the files of a tree. */
    @FunctionalInterface
    interface Visitor {
        void visit(String path, FileNode node) throws IOException;
    }

    /** Visits all paths in sorted order, each directory before its entries. The root's path is empty. */
    void walk(Visitor visitor) throws IOException {
        walk("", root, visitor);
    }

    /** As {@link #walk(Visitor)}, but each file by its first name only. */
    void walkOnce(Visitor visitor) throws IOException {
        Set<FileNode> seen = Collections.newSetFromMap(new IdentityHashMap<>());
        walk((path, node) -> {
            if (seen.add(node)) {
                visitor.visit(path, node);
            }
        });
    }

    private static void walk(String path, FileNode node, Visitor visitor) throws IOException {
        visitor.visit(path, node);
        if (node.isDirectory()) {
            for (Map.Entry<String, FileNode.Child> child : node.children().entrySet()) {
                String name = path.isEmpty() ? child.getKey() : path + "/" + child.getKey();
                walk(name, child.getValue().node(), visitor);
            }
        }
    }

    /** Starts the next layer. */
    @Override
    public void nextLayer() {
        layer++;
    }

    /**
     * Splits a path into its components.
     *
     * @throws BadArchiveException if the path is not allowed in an archive
     */
    static List<String> parts(String path) throws BadArchiveException {
        if (path.length() > MAX_PATH || path.indexOf('\0') >= 0) {
            throw new BadArchiveException(
                    "a path of " + path.length() + " characters is too long or contains a NUL character");
        }
        List<String> parts = new ArrayList<>();
        for (String part : path.split("/", -1)) {
            if (part.equals("..")) {
                throw new BadArchiveException("the path '" + path + "' points outside the archive");
            }
            if (part.length() > MAX_NAME) {
                throw new BadArchiveException("the path '" + path + "' has a name of " + part.length()
                        + " characters, but the limit is " + MAX_NAME);
            }
            if (!part.isEmpty() && !part.equals(".")) {
                parts.add(part);
            }
        }
        return parts;
    }

    /** Normalizes a path: no leading, trailing or repeated slashes and no "." components. */
    static String normal(String path) throws BadArchiveException {
        return String.join("/", parts(path));
    }

    /**
     * Adds or replaces a file, creating missing parent directories. A whiteout removes files of lower layers instead.
     */
    @Override
    public void put(String path, FileNode node) throws BadArchiveException {
        List<String> parts = parts(path);
        if (parts.isEmpty()) {
            if (!node.isDirectory()) {
                throw new BadArchiveException("the archive's root is not a directory");
            }
            root.copyMetadata(node);
            return;
        }
        String name = parts.get(parts.size() - 1);
        FileNode parent = directory(parts.subList(0, parts.size() - 1));
        if (name.equals(OPAQUE)) {
            removeLower(parent);
        } else if (name.startsWith(WHITEOUT)) {
            FileNode.Child there = parent.children().get(name.substring(WHITEOUT.length()));
            if (there != null && there.layer() < layer) {
                parent.children().remove(name.substring(WHITEOUT.length()));
            }
        } else {
            put(parent, name, node);
        }
    }

    private void put(FileNode parent, String name, FileNode node) {
        FileNode.Child there = parent.children().get(name);
        boolean merged = there != null && there.node().isDirectory() && node.isDirectory();
        if (merged) {
            there.node().copyMetadata(node);
        } else {
            files++;
        }
        parent.children().put(name, new FileNode.Child(merged ? there.node() : node, layer));
    }

    /** Adds a hard link to an existing file. */
    @Override
    public void link(String path, String target) throws BadArchiveException {
        List<String> parts = parts(target);
        FileNode.Child linked = parts.isEmpty()
                ? null
                : directory(parts.subList(0, parts.size() - 1)).children().get(parts.get(parts.size() - 1));
        if (linked == null || linked.node().isDirectory()) {
            throw new BadArchiveException(
                    "'" + path + "' is a hard link to '" + target + "', which is not an earlier file in the archive");
        }
        List<String> own = parts(path);
        if (own.isEmpty()) {
            throw new BadArchiveException("the archive's root is not a directory");
        }
        FileNode parent = directory(own.subList(0, own.size() - 1));
        parent.children().put(own.get(own.size() - 1), new FileNode.Child(linked.node(), layer));
        files++;
    }

    /** Removes what lower layers have put into a directory. */
    private void removeLower(FileNode directory) {
        directory.children().values().removeIf(child -> child.layer() < layer);
        directory.children().values().stream()
                .map(FileNode.Child::node)
                .filter(FileNode::isDirectory)
                .forEach(this::removeLower);
    }

    /** Returns the directory at a path, following symbolic links inside the tree and creating missing directories. */
    private FileNode directory(List<String> path) throws BadArchiveException {
        Deque<String> ahead = new ArrayDeque<>(path);
        Deque<FileNode> way = new ArrayDeque<>(List.of(root));
        int links = 0;
        while (!ahead.isEmpty()) {
            String part = ahead.pop();
            if (part.isEmpty() || part.equals(".")) {
                continue;
            }
            if (part.equals("..")) {
                if (way.size() > 1) {
                    way.pop();
                }
                continue;
            }
            FileNode.Child child = way.peek().children().get(part);
            FileNode next = child == null ? null : child.node();
            if (next != null && next.kind() == Kind.SYMLINK) {
                if (++links > MAX_LINKS) {
                    throw new BadArchiveException(
                            "the path " + path + " passes through more than " + MAX_LINKS + " symbolic links");
                }
                if (next.target().startsWith("/")) {
                    way.clear();
                    way.push(root);
                }
                List<String> target = List.of(next.target().split("/", -1));
                for (int i = target.size() - 1; i >= 0; i--) {
                    ahead.push(target.get(i));
                }
                continue;
            }
            if (next == null || !next.isDirectory()) {
                next = new FileNode(Kind.DIRECTORY);
                put(way.peek(), part, next);
            }
            if (way.size() == MAX_DEPTH) {
                throw new BadArchiveException("directories are nested more than " + MAX_DEPTH + " levels deep");
            }
            way.push(next);
        }
        return way.peek();
    }
}
