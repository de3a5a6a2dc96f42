package dev.stardust.chunk.format;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * Creates an ext4 disk image from an in-memory file tree, using tar, mke2fs and debugfs. Without root it runs under
 * fakeroot, to preserve owners and device files.
 */
final class TreeDisk {
    private static final String PURPOSE = "to create a disk from an archive";

    /** Arguments: an empty directory, then the command that creates an image from it. */
    private static final String SCRIPT =
            "tar --extract --file=- --numeric-owner --same-permissions --same-owner --directory=\"$1\" && shift && \"$@\"";

    private final MergedTree tree;
    private final Path directory;
    private final Ext4.Shape shape;

    /** @param directory a directory for temporary files */
    TreeDisk(MergedTree tree, Path directory, Ext4.Shape shape) {
        this.tree = tree;
        this.directory = directory;
        this.shape = shape;
    }

    /** Writes the file system into an existing empty file. */
    void make(Path image) throws IOException {
        make(image, new Ext4.Size());
    }

    /** Writes the file system, with the extra space that {@code size} asks for. */
    void make(Path image, Ext4.Size size) throws IOException {
        tree.walkOnce((path, node) ->
                size.add(node.content().sizeBytes(), node.xattrs().isEmpty() ? 0 : 1));
        // The inner directory gets the mode of the tree's root, so the outer one keeps other users out.
        Path guarded = Files.createTempDirectory(directory, "tree-");
        try {
            Path staging = Files.createDirectory(guarded.resolve("root"));
            List<String> command = new ArrayList<>();
            ToolSandbox sandbox =
                    new ToolSandbox().unpack(guarded).withDeviceFiles().write(image);
            if (!ProcessUser.isRoot()) {
                sandbox.withFakeroot();
                command.addAll(List.of("fakeroot", "--"));
            }
            command.addAll(List.of("sh", "-c", SCRIPT, "sh", staging.toString()));
            command.addAll(Ext4.command(staging, image, size, shape));
            Tool.run(
                    "fakeroot tar " + Ext4.PACKAGE,
                    PURPOSE,
                    command,
                    sandbox,
                    stdin -> {
                        try (TreeTar tar = new TreeTar(stdin, false)) {
                            tar.write(tree);
                        }
                    },
                    () -> {});
            setMetadata(image, guarded);
        } finally {
            TemporaryDirectory.remove(guarded);
        }
    }

    private void setMetadata(Path image, Path values) throws IOException {
        Ext4Edits edits = new Ext4Edits();
        tree.walkOnce((path, node) -> {
            edits.setXattrs("/" + path, node.xattrs(), values);
            if (Ext4Edits.isWide(node.modifiedS())) {
                edits.setTime("/" + path, node.modifiedS());
            }
        });
        edits.apply(image, new ToolSandbox().read(values));
    }
}
