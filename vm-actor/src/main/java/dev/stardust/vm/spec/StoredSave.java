package dev.stardust.vm.spec;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;

/**
 * A save of persistent memory in the chunk store: part of a snapshot, a checkpoint or a replica.
 *
 * @param manifest the manifest of the encrypted save file; null only for {@link #EMPTY}
 * @param key the key of that file, wrapped by the cluster key with the manifest as its context
 * @param sequence the sequence number of the oldest acceptable save in the file
 * @param approved identifies the boot configuration that may receive the regions; null without Secure Boot
 */
@RunsIn(BOTH)
public record StoredSave(String manifest, String key, long sequence, String approved) {
    /** Persistent memory without regions. */
    public static final StoredSave EMPTY = new StoredSave(null, null, 0, null);

    /** Returns whether there is a file. */
    public boolean exists() {
        return manifest != null;
    }
}
