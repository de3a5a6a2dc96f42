package dev.stardust.chunk.format;

import dev.stardust.chunk.format.FileNode.Kind;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Stores a VM's root disk as a layered image, with the guest's changes as the top layer. The image contains no file
 * system that the guest could have written: a layer is either known or written again.
 */
public final class LayerCommit {
    /** The guest agent writes these for each VM. */
    private static final List<String> AGENT_FILES = List.of(
            "etc/hostname",
            "etc/hosts",
            "etc/hosts.stardust",
            "etc/mtab",
            "etc/resolv.conf",
            "etc/stardust-id",
            "run/secrets");

    private static final List<String> MACHINE_IDS = List.of("etc/machine-id", "var/lib/dbus/machine-id");
    private static final String KEEP_IDENTITY = "etc/stardust/keep-identity";
    private static final Pattern HOST_KEY = Pattern.compile("ssh_host_.*_key.*");

    private final ChunkTier chunks;
    private final KnownLayers known;
    private final Path directory;
    private final LayerStack stack;

    /** Prepares one commit. The caller must clean up the temporary files in {@code directory}. */
    public LayerCommit(ChunkTier chunks, KnownLayers known, Path directory) {
        this.known = known;
        this.chunks = chunks;
        this.directory = directory;
        stack = new LayerStack(chunks);
    }

    /** Commits a layered disk. If its table is full, the changes are merged into its top layer. */
    public ImportResult ofLayered(Manifest manifest) throws IOException {
        LayeredDisk disk =
                LayeredDisk.open(manifest, chunks).orElseThrow(() -> LayerTable.damaged("it has no layer table"));
        FileNode image = disk.merged(disk.layers().size());
        return onLayers(disk, image, Overlay.withWritable(image, extract(disk.copyWritable(directory))));
    }

    private ImportResult onLayers(LayeredDisk disk, FileNode image, FileNode now) throws IOException {
        int count = disk.layers().size();
        int kept = Math.min(count, LayerTable.MAX_LAYERS - 1);
        for (LayerTable.Layer layer : disk.layers().subList(0, kept)) {
            Optional<StoredLayer> stored =
                    known.find(layer.diffId(), stack.diffIds()).filter(found -> disk.holds(layer, found));
            if (stored.isPresent()) {
                stack.add(stored.get());
            } else {
                stack.add(disk.tree(layer));
            }
        }

        removeIdentity(image, now);
        stack.add(TreeDiff.between(kept == count ? image : disk.merged(kept), now));
        return stack.finish(directory);
    }

    /**
     * Commits a disk that is one ext4 file system.
     *
     * @param origin the image, flat or layered, that the disk was created from; null if it is unknown
     */
    public ImportResult ofFlat(Manifest disk, Manifest origin) throws IOException {
        FileNode now = extract(StoredExt4.copy(disk, 0, chunks, directory));
        LayeredDisk layered =
                origin == null ? null : LayeredDisk.open(origin, chunks).orElse(null);
        if (layered != null) {
            return onLayers(layered, layered.merged(layered.layers().size()), now);
        }
        FileNode image = new FileNode(Kind.DIRECTORY);
        if (origin != null) {
            image = extract(StoredExt4.copy(origin, 0, chunks, directory));
            stack.add(TreeDiff.between(new FileNode(Kind.DIRECTORY), image));
        }

        removeIdentity(image, now);
        stack.add(TreeDiff.between(image, now));
        return stack.finish(directory);
    }

    private static FileNode extract(Path ext4) throws IOException {
        FileNode root = ExtFiles.extract(ext4, ext4.getParent());
        Files.delete(ext4);
        return root;
    }

    private static void removeIdentity(FileNode image, FileNode now) {
        AGENT_FILES.forEach(path -> revert(path, image, now));
        if (now.find(KEEP_IDENTITY) != null) {
            return;
        }
        MACHINE_IDS.stream()
                .filter(path -> now.find(path) == null || now.find(path).kind() != Kind.SYMLINK)
                .forEach(path -> revert(path, image, now));
        FileNode ssh = now.find("etc/ssh");
        if (ssh != null && ssh.isDirectory()) {
            // Empty files remain, because the agent generates host keys only for an image that has some.
            for (String name : List.copyOf(ssh.children().keySet())) {
                if (HOST_KEY.matcher(name).matches() && ssh.child(name).kind() == Kind.REGULAR) {
                    ssh.put(name, new FileNode(Kind.REGULAR).owned(0600, 0, 0, 0));
                }
            }
        }
    }

    private static void revert(String path, FileNode image, FileNode now) {
        int slash = path.lastIndexOf('/');
        FileNode parent = now.find(path.substring(0, slash));
        FileNode original = image.find(path);
        if (parent != null && parent.isDirectory()) {
            parent.children()
                    .compute(
                            path.substring(slash + 1),
                            (name, changed) -> original == null ? null : new FileNode.Child(original, 0));
        }
    }
}
