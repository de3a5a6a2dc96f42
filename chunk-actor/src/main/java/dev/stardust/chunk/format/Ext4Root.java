package dev.stardust.chunk.format;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;

/** Makes the root of a new ext4 image equal to the directory that it was created from. */
final class Ext4Root {
    private static final int DIRECTORY = 0040000;
    private static final int PERMISSIONS = 07777;

    private Ext4Root() {}

    /**
     * Copies the owner and mode, and removes an empty lost+found.
     *
     * @param source a directory, or an uncompressed tar whose first entry is that directory
     */
    static void copy(Path source, Path image) throws IOException {
        if (Files.isDirectory(source)) {
            Map<String, Object> root = Files.readAttributes(source, "unix:uid,gid,mode");
            set(
                    image,
                    Integer.toUnsignedLong((int) root.get("uid")),
                    Integer.toUnsignedLong((int) root.get("gid")),
                    (int) root.get("mode"));
            return;
        }
        try (InputStream file = Files.newInputStream(source);
                TarArchiveInputStream tar = new TarArchiveInputStream(file)) {
            TarArchiveEntry root = tar.getNextEntry();
            if (root == null || !root.getName().matches("[.]/?")) {
                throw new BadArchiveException(
                        "the archive does not start with its root directory: create it with 'tar -C DIRECTORY .'");
            }
            set(image, root.getLongUserId(), root.getLongGroupId(), root.getMode());
        }
    }

    private static void set(Path image, long uid, long gid, int mode) throws IOException {
        Ext4Edits edits = new Ext4Edits();
        edits.setRoot(uid, gid, DIRECTORY | (mode & PERMISSIONS));
        edits.apply(image, new ToolSandbox());
        // debugfs leaves a directory that has files.
        Tool.run(
                Ext4.PACKAGE,
                "to remove lost+found",
                List.of(Tool.ofSystem("debugfs"), "-w", "-R", "rmdir lost+found", image.toString()),
                new ToolSandbox().write(image));
    }
}
