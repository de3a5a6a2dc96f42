package dev.stardust.chunk.format;

import dev.stardust.chunk.file.ProcessUser;
import dev.stardust.chunk.file.TemporaryDirectory;
import dev.stardust.chunk.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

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
    private final Path folder;
    private final Ext4.Shape shape;

    /** @param folder a directory for temporary files */
    TreeDisk(MergedTree tree, Path folder, Ext4.Shape shape) {
        this.tree = tree;
        this.folder = folder;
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
        Path guarded = Files.createTempDirectory(folder, "tree-");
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
            setXattrs(image, guarded);
        } finally {
            TemporaryDirectory.remove(guarded);
        }
    }

    /**
     * Uses debugfs, which lets any user set any attribute. It always exits with 0, so failures are read from its
     * output.
     */
    private void setXattrs(Path image, Path values) throws IOException {
        StringBuilder script = new StringBuilder();
        tree.walkOnce((path, node) -> addXattrs(node, "/" + path, values, script));
        if (script.length() == 0) {
            return;
        }
        Path file = Files.write(values.resolve("script"), FileNames.bytes(script.toString()));
        String said = Tool.run(
                Ext4.PACKAGE,
                PURPOSE,
                List.of(Tool.ofSystem("debugfs"), "-w", "-f", file.toString(), image.toString()),
                new ToolSandbox().read(values).write(image));
        String wrong = said.lines().filter(line -> !line.startsWith("debugfs")).collect(Collectors.joining("; "));
        if (!wrong.isEmpty()) {
            throw new IOException("debugfs could not set extended attributes: " + wrong);
        }
    }

    private static void addXattrs(FileNode node, String path, Path values, StringBuilder script) throws IOException {
        for (Map.Entry<String, byte[]> xattr : node.xattrs().entrySet()) {
            if ((path + xattr.getKey()).matches("(?s).*[\"\\p{Cntrl}].*")) {
                throw new BadArchiveException("cannot set an extended attribute of '" + path
                        + "': debugfs does not accept quotes or control characters in names");
            }
            Path value = Files.createTempFile(values, "v", "");
            Files.write(value, xattr.getValue());
            script.append("ea_set -f ").append(value).append(" \"").append(path).append("\" \"");
            script.append(xattr.getKey()).append("\"\n");
        }
    }
}
