package dev.stardust.vm.worker.protocol;

import java.io.File;
import java.nio.charset.StandardCharsets;
import java.util.zip.CRC32C;

/** Fingerprints a class path, so that a node can recognize workers from another installation or build. */
public final class ProgramFiles {
    private ProgramFiles() {}

    /** Hashes the path, size and modification time of each class path entry. */
    public static String digest(String classPath) {
        CRC32C crc = new CRC32C();
        for (String entry : classPath.split(File.pathSeparator)) {
            File file = new File(entry);
            String line = file + " " + file.length() + " " + file.lastModified() + "\n";
            crc.update(line.getBytes(StandardCharsets.UTF_8));
        }
        return Long.toHexString(crc.getValue());
    }
}
