package dev.stardust.chunk.store;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import jnr.constants.platform.OpenFlags;

/** Opens segment files that all fail from a chosen operation on, and that lose their unsynced appends in a power cut. */
public final class CrashingDisks implements FileOpener {
    private final Map<Path, Long> syncedBytes = new HashMap<>();
    private long operationsLeft = Long.MAX_VALUE;
    private boolean corrupting;

    public void crashAfter(int operations) {
        operationsLeft = operations;
    }

    public boolean hasCrashed() {
        return operationsLeft < 0;
    }

    /** Makes records lose their content silently when they are written. */
    public void corruptWrites(boolean on) {
        corrupting = on;
    }

    /** Makes the disks work again, after dropping a random part of what was not synced. */
    public void restart(Random random) throws IOException {
        for (Map.Entry<Path, Long> synced : new TreeMap<>(syncedBytes).entrySet()) {
            if (Files.exists(synced.getKey()) && random.nextBoolean()) {
                try (NativeFile file = NativeFile.openWrite(synced.getKey())) {
                    file.truncate(random.nextLong(Math.min(synced.getValue(), file.size()), file.size() + 1));
                }
            }
        }
        syncedBytes.clear();
        operationsLeft = Long.MAX_VALUE;
    }

    private void operate() throws IOException {
        if (--operationsLeft < 0) {
            throw new IOException("the host has crashed");
        }
    }

    @Override
    public NativeFile create(Path path) throws IOException {
        operate();
        return openWrite(Files.createFile(path));
    }

    @Override
    public NativeFile openWrite(Path path) throws IOException {
        syncedBytes.put(path, Files.size(path));
        return new NativeFile(path, OpenFlags.O_RDWR.intValue()) {
            @Override
            public void write(long position, long address, long length) throws IOException {
                operate();
                super.write(position, address, length);
                if (corrupting && position > 0) {
                    super.punchHole(position + length / 2, 8);
                }
            }

            @Override
            public void punchHole(long position, long length) throws IOException {
                operate();
                super.punchHole(position, length);
            }

            @Override
            public void sync() throws IOException {
                operate();
                syncedBytes.put(path, size());
            }
        };
    }
}
