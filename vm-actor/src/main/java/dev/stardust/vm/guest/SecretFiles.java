package dev.stardust.vm.guest;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;

/** Reads the files on the host that are passed to a VM's main command as secrets. */
final class SecretFiles {
    /** The secrets and the command must fit in one frame of the agent protocol. */
    private static final int MAX_BYTES = 32 << 10;

    private SecretFiles() {}

    /** Reads all secrets. A failure names the secret that cannot be read. */
    static Map<String, byte[]> read(Map<String, String> files) {
        Map<String, byte[]> secrets = new LinkedHashMap<>();
        int room = MAX_BYTES;
        for (Map.Entry<String, String> secret : files.entrySet()) {
            Path file = Path.of(secret.getValue());
            String what = "secret " + secret.getKey() + " (" + file + ")";
            try {
                if (Files.size(file) > room) {
                    throw new IOException("the secrets of a VM are limited to " + MAX_BYTES + " bytes in total");
                }
                byte[] bytes = Files.readAllBytes(file);
                room -= bytes.length;
                secrets.put(secret.getKey(), bytes);
            } catch (IOException e) {
                throw new UncheckedIOException(
                        "cannot read " + what + " on this host: "
                                + (e instanceof NoSuchFileException ? "no such file" : e.getMessage()),
                        e);
            }
        }
        return secrets;
    }
}
