package dev.stardust.ops.setup.launch;

import dev.stardust.chunk.store.file.ProcessUser;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;

/**
 * The Unix group whose members may use the node of the systemd service. Root grants that access by giving the data
 * directory to the group.
 */
public final class ServiceGroup {
    private static final String NAME = "stardust";

    private ServiceGroup() {}

    /** Returns whether a file or directory belongs to root and to this group. */
    public static boolean owns(Path path) {
        try {
            PosixFileAttributes attributes = Files.readAttributes(path, PosixFileAttributes.class);
            return attributes.owner().getName().equals("root")
                    && attributes.group().getName().equals(NAME);
        } catch (IOException | UnsupportedOperationException e) {
            return false;
        }
    }

    /** Lets the group read a file, if the file exists and the group owns its directory. */
    static void share(Path file) throws IOException {
        Path directory = file.toAbsolutePath().getParent();
        if (owns(directory) && Files.exists(file) && ProcessUser.isRoot()) {
            PosixFileAttributeView view = Files.getFileAttributeView(file, PosixFileAttributeView.class);
            view.setGroup(
                    Files.readAttributes(directory, PosixFileAttributes.class).group());
            view.setPermissions(PosixFilePermissions.fromString("rw-r-----"));
        }
    }
}
