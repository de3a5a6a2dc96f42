package dev.stardust.chunk.format;

import dev.stardust.chunk.format.FileNode.Kind;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;

/**
 * Builds the file tree of one overlayfs layer from the entries of an OCI layer. A tar may omit parent directories,
 * write through a lower layer's symbolic link, or link to a lower layer's file. Only then are the lower layers read.
 */
final class LayerTree implements TarLayer.Target {
    /** Supplies the merged tree of the lower layers. */
    @FunctionalInterface
    interface Lower {
        FileNode root() throws IOException;
    }

    /** A directory of this layer. The root has no parent. */
    private record Place(FileNode directory, Place parent, String name, int depth) {}

    private final Place root = new Place(new FileNode(Kind.DIRECTORY), null, "", 0);
    private final Lower lower;
    private boolean dependsOnLower;
    private long files;

    LayerTree(Lower lower) {
        this.lower = lower;
    }

    /** Returns whether the tree could be different on top of other layers. */
    boolean dependsOnLower() {
        return dependsOnLower;
    }

    /** Returns the layer's root directory. */
    FileNode finish() {
        removeReserved(root.directory);
        return root.directory;
    }

    /** Layers from aufs have bookkeeping directories, such as {@code .wh..wh.plnk}. */
    private static void removeReserved(FileNode node) {
        if (node.isDirectory()) {
            node.children().keySet().removeIf(name -> name.startsWith(MergedTree.WHITEOUT));
            for (FileNode.Child child : node.children().values()) {
                removeReserved(child.node());
            }
        }
    }

    @Override
    public long files() {
        return files;
    }

    @Override
    public void put(String path, FileNode node) throws IOException {
        List<String> parts = MergedTree.parts(path);
        if (parts.isEmpty()) {
            if (!node.isDirectory()) {
                throw new BadArchiveException("the archive's root is not a directory");
            }
            Overlay.setRoot(root.directory, node);
            return;
        }
        Place parent = parentOf(parts);
        String name = parts.get(parts.size() - 1);
        if (name.equals(MergedTree.OPAQUE)) {
            hideAll(parent);
        } else if (name.startsWith(MergedTree.WHITEOUT)) {
            hide(parent.directory, name.substring(MergedTree.WHITEOUT.length()));
        } else {
            add(parent.directory, name, node);
        }
    }

    @Override
    public void link(String path, String target) throws IOException {
        List<String> parts = MergedTree.parts(target);
        Place parent = parts.isEmpty() ? null : parentOf(parts);
        FileNode linked = parent == null ? null : visible(parent, parts.get(parts.size() - 1));
        if (linked == null || linked.isDirectory()) {
            throw new BadArchiveException(
                    "'" + path + "' is a hard link to '" + target + "', which is not an earlier file in the archive");
        }
        // Both names must be in one file system.
        parent.directory.put(parts.get(parts.size() - 1), linked);
        put(path, linked);
    }

    private void add(FileNode directory, String name, FileNode node) {
        FileNode there = directory.child(name);
        if (there != null && node.isDirectory()) {
            if (there.isDirectory()) {
                there.copyMetadata(node);
                return;
            }
            node.setOpaque();
        }
        files++;
        directory.put(name, node);
    }

    private void hideAll(Place place) throws IOException {
        if (place.parent != null) {
            place.directory.setOpaque();
            return;
        }
        // overlayfs ignores the attribute on a layer's root.
        for (String name : below(place).children().keySet()) {
            hide(place.directory, name);
        }
    }

    /** A whiteout applies only to lower layers, wherever it is in the tar. */
    private void hide(FileNode directory, String name) {
        FileNode there = directory.child(name);
        if (there == null && !List.of("", ".", "..").contains(name)) {
            add(directory, name, FileNode.whiteout());
        } else if (there != null && there.isDirectory()) {
            there.setOpaque();
        }
    }

    /** Returns the file that the lower layers have at this place, or null if it is hidden. */
    private FileNode below(Place place) throws IOException {
        if (place.parent == null) {
            dependsOnLower = true;
            return lower.root();
        }
        FileNode parent = place.directory.isOpaque() ? null : below(place.parent);
        return parent == null ? null : parent.child(place.name);
    }

    private FileNode visible(Place place, String name) throws IOException {
        FileNode own = place.directory.child(name);
        if (own != null) {
            return own.isWhiteout() ? null : own;
        }
        FileNode below = below(place);
        return below == null ? null : below.child(name);
    }

    /** Follows symbolic links inside the image, and adds the directories on the way to this layer. */
    private Place parentOf(List<String> path) throws IOException {
        Deque<String> ahead = new ArrayDeque<>(path.subList(0, path.size() - 1));
        Place place = root;
        int links = 0;
        while (!ahead.isEmpty()) {
            String name = ahead.pop();
            if (name.equals("..")) {
                place = place.parent == null ? root : place.parent;
            } else if (!name.isEmpty() && !name.equals(".")) {
                FileNode next = visible(place, name);
                if (next == null || next.kind() != Kind.SYMLINK) {
                    place = enter(place, name, next);
                    continue;
                }
                if (++links > MergedTree.MAX_LINKS) {
                    throw new BadArchiveException("the path " + path + " passes through more than "
                            + MergedTree.MAX_LINKS + " symbolic links");
                }
                place = next.target().startsWith("/") ? root : place;
                String[] target = next.target().split("/", -1);
                for (int i = target.length - 1; i >= 0; i--) {
                    ahead.push(target[i]);
                }
            }
        }
        return place;
    }

    private Place enter(Place place, String name, FileNode visible) throws BadArchiveException {
        if (place.depth + 1 == MergedTree.MAX_DEPTH) {
            throw new BadArchiveException("directories are nested more than " + MergedTree.MAX_DEPTH + " levels deep");
        }
        if (visible == null || !visible.isDirectory()) {
            add(place.directory, name, new FileNode(Kind.DIRECTORY));
        } else if (place.directory.child(name) == null) {
            add(place.directory, name, visible.emptyCopy());
        }
        return new Place(place.directory.child(name), place, name, place.depth + 1);
    }
}
