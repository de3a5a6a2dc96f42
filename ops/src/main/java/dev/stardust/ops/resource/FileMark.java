package dev.stardust.ops.resource;

import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;

/**
 * What tells a file from all others at the same path of other machines: two processes that find the same mark see the same file. Nobody can set
 * the time of a file's last change of status, so that no copy has that of its original.
 */
public final class FileMark {

    private FileMark() {}

    /** That of a file or a folder; links are followed. */
    public static String of(Path file) throws IOException {
        if (HostSystem.HERE == HostSystem.WINDOWS) { // It tells no such time, and a copy is made at another.
            return new TreeMap<>(Files.readAttributes(file, "creationTime,lastModifiedTime,size"))
                    .values()
                    .toString();
        }
        Map<String, Object> known = Files.readAttributes(file, "unix:dev,ino,ctime,size");
        String mark = known.get("ino") + " " + known.get("ctime") + " " + known.get("size");
        // What changes below a folder does not change it: only on the same machine it has the same in it.
        return Files.isDirectory(file) ? mark + " " + known.get("dev") + " " + boot() : mark;
    }

    /** Another one each time that the machine starts. */
    public static String boot() throws IOException {
        return HostFacts.HERE.bootId();
    }
}
