package dev.stardust.vm.platform;

import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;

/**
 * A fingerprint of a file's metadata. Client and node compare it to find out whether a path names the same file for
 * both, in which case no upload is needed. It includes the inode change time, which cannot be set, so a copy never
 * matches its original.
 */
public final class FileMark {

    private FileMark() {}

    /** Returns the fingerprint of a file or directory. Symbolic links are followed. */
    public static String of(Path file) throws IOException {
        if (HostSystem.HERE
                == HostSystem.WINDOWS) { // Windows has no inode change time, but a copy has a different creation time.
            return new TreeMap<>(Files.readAttributes(file, "creationTime,lastModifiedTime,size"))
                    .values()
                    .toString();
        }
        Map<String, Object> known = Files.readAttributes(file, "unix:dev,ino,ctime,size");
        String mark = known.get("ino") + " " + known.get("ctime") + " " + known.get("size");
        // A directory's metadata does not reflect changes below it, so its contents match only on the same host.
        return Files.isDirectory(file) ? mark + " " + known.get("dev") + " " + boot() : mark;
    }

    /** Returns an id that changes each time the host boots. */
    public static String boot() throws IOException {
        return HostFacts.HERE.bootId();
    }
}
