package dev.stardust.chunk.format;

import dev.stardust.chunk.format.FileNode.Kind;
import dev.stardust.chunk.manifest.Sha256;
import java.io.IOException;
import java.io.OutputStream;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Set;

/** Computes the layer that turns one file tree into another. */
final class TreeDiff {
    /** A layer gets all names of these files, so that hard links stay intact. */
    private final Set<FileNode> changed = Collections.newSetFromMap(new IdentityHashMap<>());

    private final IdentityHashMap<FileNode, String> hashes = new IdentityHashMap<>();
    private final IdentityHashMap<FileNode, FileNode> successors = new IdentityHashMap<>();
    private final IdentityHashMap<FileNode, FileNode> predecessors = new IdentityHashMap<>();
    private int names;

    private TreeDiff() {}

    static FileNode between(FileNode before, FileNode after) throws IOException {
        TreeDiff diff = new TreeDiff();
        diff.compare(before, after, 0);
        FileNode layer = new FileNode(Kind.DIRECTORY);
        layer.children().putAll(diff.changes(before, after).children());
        if (!sameAttributes(before, after)) {
            Overlay.setRoot(layer, after);
        }
        return layer;
    }

    private void compare(FileNode before, FileNode after, int depth) throws IOException {
        if (++names > Erofs.MAX_FILES || depth > MergedTree.MAX_DEPTH) {
            throw new BadArchiveException("the disk has more than " + Erofs.MAX_FILES + " files or "
                    + MergedTree.MAX_DEPTH + " levels of directories");
        }
        if (before == null || !(before.equals(after) || same(before, after))) {
            changed.add(after);
        } else if (!after.isDirectory() && !sameLinks(before, after)) {
            changed.add(after);
        }
        if (after.isDirectory()) {
            for (String name : after.children().keySet()) {
                compare(before == null ? null : before.child(name), after.child(name), depth + 1);
            }
        }
    }

    /** Returns false if an earlier name shows that equal files were linked, or that a link was replaced by a copy. */
    private boolean sameLinks(FileNode before, FileNode after) {
        boolean notSplit = successors.computeIfAbsent(before, first -> after).equals(after);
        return predecessors.computeIfAbsent(after, first -> before).equals(before) && notSplit;
    }

    private FileNode changes(FileNode before, FileNode after) {
        FileNode layer = after.emptyCopy();
        if (before != null && before.isDirectory()) {
            before.children().keySet().stream()
                    .filter(name -> after.child(name) == null)
                    .forEach(name -> layer.put(name, FileNode.whiteout()));
        }
        for (String name : after.children().keySet()) {
            FileNode child = after.child(name);
            FileNode entry = child.isDirectory() ? changes(before == null ? null : before.child(name), child) : child;
            if (changed.contains(child)
                    || (entry.isDirectory() && !entry.children().isEmpty())) {
                layer.put(name, entry);
            }
        }
        return layer;
    }

    private boolean same(FileNode a, FileNode b) throws IOException {
        return sameAttributes(a, b)
                && a.modifiedS() == b.modifiedS()
                && a.target().equals(b.target())
                && a.major() == b.major()
                && a.minor() == b.minor()
                && a.content().sizeBytes() == b.content().sizeBytes()
                && (a.content().sizeBytes() == 0 || hash(a).equals(hash(b)));
    }

    private static boolean sameAttributes(FileNode a, FileNode b) {
        return a.kind() == b.kind()
                && a.mode() == b.mode()
                && a.uid() == b.uid()
                && a.gid() == b.gid()
                && a.xattrs().size() == b.xattrs().size()
                && a.xattrs().entrySet().stream()
                        .allMatch(xattr ->
                                Arrays.equals(xattr.getValue(), b.xattrs().get(xattr.getKey())));
    }

    private String hash(FileNode file) throws IOException {
        if (!hashes.containsKey(file)) {
            MessageDigest digest = Sha256.begin();
            file.content().copyTo(new DigestOutputStream(OutputStream.nullOutputStream(), digest));
            hashes.put(file, Sha256.end(digest));
        }
        return hashes.get(file);
    }
}
