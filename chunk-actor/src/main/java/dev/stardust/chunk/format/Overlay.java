package dev.stardust.chunk.format;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** Computes the file tree that overlayfs shows for layers, and for the writable file system on top of them. */
final class Overlay {
    static final String UPPER = "upper";
    static final String WORK = "work";

    private static final String PRIVATE = "trusted.overlay.";
    private static final String OPAQUE = PRIVATE + "opaque";
    private static final String REDIRECT = PRIVATE + "redirect";
    private static final String ORIGIN = PRIVATE + "origin";
    private static final byte[] YES = {'y'};

    // The name of an index entry is the kernel's struct ovl_fb in hex.
    private static final Pattern INDEX_NAME = Pattern.compile("00fb([0-9a-f]{2}){27,64}");
    private static final int HANDLE_TYPE_AT = 4;
    private static final int HANDLE_UUID_AT = 5;
    private static final int HANDLE_ID_AT = 21;
    private static final int FILEID_INO32_GEN = 1;

    private final FileNode lowerRoot;
    private final Set<FileNode> merged = Collections.newSetFromMap(new IdentityHashMap<>());

    private Overlay(FileNode lowerRoot) {
        this.lowerRoot = lowerRoot;
    }

    /** Returns whether an extended attribute is an instruction to overlayfs, which an image must not give. */
    static boolean isPrivate(String xattr) {
        return xattr.startsWith(PRIVATE);
    }

    /** Returns whether an extended attribute decides which files the overlay shows. */
    static boolean affectsLookup(String xattr) {
        return xattr.equals(OPAQUE) || xattr.equals(REDIRECT);
    }

    /** Returns the extended attributes of a file in a stored layer. */
    static SortedMap<String, byte[]> storedXattrs(FileNode node) {
        SortedMap<String, byte[]> all = new TreeMap<>(node.xattrs());
        all.keySet().removeIf(Overlay::isPrivate);
        if (node.isOpaque()) {
            all.put(OPAQUE, YES);
        }
        if (node.isDirectory()
                && node.children().values().stream()
                        .anyMatch(child -> child.node().isWhiteout())) {
            // Otherwise overlayfs lists the whiteouts of a directory that only one layer has.
            all.put(ORIGIN, new byte[0]);
        }
        return all;
    }

    /** Reverses {@link #storedXattrs}. */
    static void decodeXattrs(FileNode node) {
        if (node.isDirectory() && Arrays.equals(node.xattrs().get(OPAQUE), YES)) {
            node.setOpaque();
        }
        node.xattrs().keySet().removeIf(Overlay::isPrivate);
    }

    /** A layer that leaves the owner and mode of the root directory alone has a root with the time 0. */
    static boolean setsRoot(FileNode layer) {
        return layer.modifiedS() != 0;
    }

    /** Makes a layer set the root directory's metadata. */
    static void setRoot(FileNode layer, FileNode root) {
        layer.copyMetadata(root);
        layer.owned(root.mode(), root.uid(), root.gid(), Math.max(1, root.modifiedS()));
    }

    /** Returns the tree with one more layer. It shares the unchanged files and directories with {@code lower}. */
    static FileNode withLayer(FileNode lower, FileNode layer) throws BadArchiveException {
        FileNode root = new Overlay(lower).merge(lower, layer);
        root.copyMetadata(setsRoot(layer) ? layer : lower);
        return root;
    }

    /** Returns the tree that a guest sees. It shares no directories with {@code lower}. */
    static FileNode withWritable(FileNode lower, FileNode writable) throws BadArchiveException {
        FileNode upper = writable.child(UPPER);
        if (upper == null || !upper.isDirectory()) {
            throw LayerTable.damaged("its writable file system has no directory '" + UPPER + "'");
        }
        FileNode current = replacing(lower, index(writable.find(WORK + "/index")));
        return new Overlay(current).merge(current, upper);
    }

    private FileNode merge(FileNode lower, FileNode top) throws BadArchiveException {
        decodeXattrs(top);
        if (!top.isDirectory()) {
            return top;
        }
        FileNode result = top.emptyCopy();
        FileNode below = lower != null && lower.isDirectory() && !top.isOpaque() ? lower : top.emptyCopy();
        if (!merged.add(below)) {
            throw LayerTable.damaged("a directory was renamed to two places");
        }
        result.children().putAll(below.children());
        for (String name : top.children().keySet()) {
            FileNode child = top.child(name);
            byte[] redirect = child.xattrs().get(REDIRECT);
            String from = redirect == null ? name : FileNames.of(redirect);
            if (child.isWhiteout()) {
                result.children().remove(name);
            } else {
                result.put(name, merge(from.startsWith("/") ? lowerRoot.find(from) : below.child(from), child));
            }
        }
        return result;
    }

    /** Returns the copies of changed hard-linked files, by the version of the original. Its other names show the copy too. */
    private static Map<String, FileNode> index(FileNode directory) {
        Map<String, FileNode> copies = new HashMap<>();
        if (directory == null || !directory.isDirectory()) {
            return copies;
        }
        for (String name : directory.children().keySet()) {
            FileNode copy = directory.child(name);
            if (INDEX_NAME.matcher(name).matches() && !copy.isDirectory() && !copy.isWhiteout()) {
                ByteBuffer handle =
                        ByteBuffer.wrap(HexFormat.of().parseHex(name)).order(ByteOrder.LITTLE_ENDIAN);
                // Newer kernels put the high half of the inode number first. It is 0 in every layer.
                int nid = handle.getInt(
                        HANDLE_ID_AT + (handle.get(HANDLE_TYPE_AT) == FILEID_INO32_GEN ? 0 : Integer.BYTES));
                decodeXattrs(copy);
                copies.put(Erofs.version(handle.slice(HANDLE_UUID_AT, Erofs.UUID_BYTES), nid), copy);
            }
        }
        return copies;
    }

    private static FileNode replacing(FileNode node, Map<String, FileNode> copies) {
        if (!node.isDirectory()) {
            return copies.getOrDefault(node.version(), node);
        }
        FileNode result = node.emptyCopy();
        for (String name : node.children().keySet()) {
            result.put(name, replacing(node.child(name), copies));
        }
        return result;
    }
}
