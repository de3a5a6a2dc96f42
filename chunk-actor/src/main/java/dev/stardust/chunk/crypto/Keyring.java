package dev.stardust.chunk.crypto;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The data keys that this process holds, by directory. As with fscrypt, encryption is a property of the directory:
 * disk layers and VM records below it are encrypted, whichever code creates them. Thread safe.
 */
public final class Keyring {
    private static final Map<Path, DataKey> KEYS = new ConcurrentHashMap<>();

    private Keyring() {}

    public static void add(Path directory, DataKey key) {
        KEYS.put(directory.toAbsolutePath().normalize(), key);
    }

    public static void remove(Path directory) {
        KEYS.remove(directory.toAbsolutePath().normalize());
    }

    /** Returns the key for a path; empty if new files there are not encrypted. */
    public static Optional<DataKey> of(Path path) {
        if (!KEYS.isEmpty()) {
            for (Path at = path.toAbsolutePath().normalize(); at != null; at = at.getParent()) {
                DataKey key = KEYS.get(at);
                if (key != null) {
                    return Optional.of(key);
                }
            }
        }
        return Optional.empty();
    }

    /** Returns the key of an encrypted file, whose header has this {@link DataKey#id}. */
    public static DataKey require(Path file, long id) throws IOException {
        DataKey key = of(file).orElseThrow(() -> new IOException(
                "cannot read " + file + ": it is encrypted. Access it through a node that has the master key"));
        if (key.id() != id) {
            throw new IOException("cannot read " + file + ": it is encrypted with the key of another cluster");
        }
        return key;
    }
}
