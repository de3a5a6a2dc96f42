package dev.stardust.vm.host.move;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Locale;

/** An empty file in the directory of a volume, from which a restarted node learns that a move was interrupted. */
public enum MoveMark {
    /** Two hosts may have the volume, and only those that the cluster state names keep it. */
    MOVING,
    /** The volume has not arrived completely. */
    INCOMPLETE;

    private Path in(Path directory) {
        return directory.resolve(name().toLowerCase(Locale.ROOT));
    }

    boolean isSet(Path directory) {
        return Files.exists(in(directory), LinkOption.NOFOLLOW_LINKS);
    }

    /** Does nothing if the volume has no directory yet. */
    public void set(Path directory) throws IOException {
        if (Files.isDirectory(directory) && !isSet(directory)) {
            Files.createFile(in(directory));
            NativeFile.syncDirectory(directory);
        }
    }

    public void clear(Path directory) throws IOException {
        if (Files.deleteIfExists(in(directory))) {
            NativeFile.syncDirectory(directory);
        }
    }

    /** Clears {@link #MOVING} on a host that keeps a volume. A read-only copy stays marked, because the owner may revoke it. */
    public static void clearIfOwned(ClusterState state, String volume, String self, Path directory) throws IOException {
        if (state.find(Kind.VOLUMES, volume)
                .filter(entry -> self.equals(entry.copyOn()))
                .isEmpty()) {
            MOVING.clear(directory);
        }
    }
}
