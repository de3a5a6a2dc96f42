package dev.stardust.ops.setup.launch;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.libc.OwnerOnly;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Keeps other users out of a node's data directory. The mode of the directory alone protects everything below it, so the
 * files there may follow the umask.
 */
public final class DataDirectory {
    private static final int GROUP = 0070;
    private static final int GROUP_WRITE = 0020;
    private static final int OTHERS = 0007;
    private static final int STICKY = 01000;
    private static final int MODE_BITS = 07777;

    private DataDirectory() {}

    /** Creates the directory for its owner only, unless it exists. Missing parents follow the umask. */
    public static Path create(Path data) throws IOException {
        if (!Files.isDirectory(data)) {
            Files.createDirectories(data.toAbsolutePath().getParent());
            Files.createDirectories(data, OwnerOnly.directory());
        }
        return data;
    }

    /** Returns whether a user can enter who is neither the owner, nor in the {@link ServiceGroup} or the group root. */
    public static boolean isExposed(Path data) throws IOException {
        if (!hasModes(data)) {
            return false;
        }
        int exposing = ServiceGroup.owns(data) || (isLentToRoot(data) && number(data, "gid") == 0) ? 0 : GROUP;
        return (number(data, "mode") & (exposing | OTHERS)) != 0;
    }

    /** Takes all access away from other users. Throws a {@link ClusterException} if that is impossible. */
    public static void restrict(Path data) throws IOException {
        if (!hasModes(data)) {
            return;
        }
        int mode = number(data, "mode") & MODE_BITS;
        if ((mode & STICKY) != 0 && isExposed(data)) {
            throw refusal(
                    data, "all users share it. Choose a subdirectory with --data, and move the node's files there");
        }
        int wanted = mode & ~(OTHERS | (ServiceGroup.owns(data) ? GROUP_WRITE : GROUP));
        try {
            if (isLentToRoot(data)) {
                // Workers run as root without capabilities, so they pass another user's directory only through its
                // group.
                if (number(data, "gid") != 0) {
                    Files.setAttribute(data, "unix:gid", 0);
                }
                wanted |= GROUP & ~GROUP_WRITE;
            }
            if (wanted != mode) {
                Files.setAttribute(data, "unix:mode", wanted);
            }
        } catch (FileSystemException e) {
            throw refusal(
                    data,
                    "this user cannot change its mode. Run 'sudo chown " + System.getProperty("user.name") + " " + data
                            + "', or choose another directory with --data");
        }
        if (isExposed(data)) {
            throw refusal(data, "its file system ignores modes. Choose another directory with --data");
        }
    }

    private static boolean isLentToRoot(Path data) throws IOException {
        return ProcessUser.isRoot() && number(data, "uid") != 0;
    }

    private static boolean hasModes(Path data) {
        return data.getFileSystem().supportedFileAttributeViews().contains("unix");
    }

    private static int number(Path data, String attribute) throws IOException {
        return (Integer) Files.getAttribute(data, "unix:" + attribute);
    }

    private static ClusterException refusal(Path data, String why) {
        return new ClusterException(
                ErrorCode.REFUSED, "cannot keep other users out of the data directory " + data + ": " + why);
    }
}
