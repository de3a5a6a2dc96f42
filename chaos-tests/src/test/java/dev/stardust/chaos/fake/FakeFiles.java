package dev.stardust.chaos.fake;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;

/**
 * The small files of {@link FakeLinux}. They stay in memory until {@link #sync}. A disk holds its files as JSON in the first KiB, which
 * ext4 does not use.
 */
final class FakeFiles {
    private static final int TABLE_BYTES = 1024;
    private static final ObjectMapper JSON = new ObjectMapper();

    private final NativeBuffer buffer = new NativeBuffer(TABLE_BYTES);
    private final Map<String, BlockBackend> disks;
    private final GuestState state;

    private record Location(BlockBackend disk, String name) {}

    FakeFiles(Map<String, BlockBackend> disks, GuestState state) {
        this.disks = disks;
        this.state = state;
    }

    /** Returns null if the file does not exist. */
    String read(String path) throws IOException {
        Location file = locate(path);
        return state.unflushed.containsKey(path)
                ? state.unflushed.get(path)
                : table(file.disk()).path(file.name()).textValue();
    }

    /** @param text null removes the file */
    void write(String path, String text) {
        state.unflushed.put(path, text);
    }

    /** Writes random data behind the files of a path's disk. */
    void fill(String path, int mib) throws IOException {
        NativeBuffer data = new NativeBuffer(1 << 20);
        Random random = new Random(1);
        byte[] bytes = new byte[data.capacity()];
        for (long at = 1; at <= mib; at++) {
            random.nextBytes(bytes);
            data.buffer().put(0, bytes);
            locate(path).disk().write(at << 20, data.address(), bytes.length);
        }
    }

    void sync() throws IOException {
        for (String path : List.copyOf(state.unflushed.keySet())) {
            Location file = locate(path);
            byte[] table = JSON.writeValueAsBytes(table(file.disk()).put(file.name(), state.unflushed.get(path)));
            if (table.length > TABLE_BYTES) {
                throw new IOException("the files of a fake disk are limited to 1 KiB");
            }
            buffer.buffer().put(0, Arrays.copyOf(table, TABLE_BYTES));
            file.disk().write(0, buffer.address(), TABLE_BYTES);
            state.unflushed.remove(path);
        }
        for (BlockBackend disk : disks.values()) {
            disk.flush();
        }
    }

    private Location locate(String path) {
        return state.mounts.descendingMap().entrySet().stream()
                .filter(mount -> path.startsWith(mount.getKey()))
                .map(mount -> new Location(
                        disks.get(mount.getValue()),
                        path.substring(mount.getKey().length())))
                .findFirst()
                .orElse(new Location(disks.values().iterator().next(), path));
    }

    private ObjectNode table(BlockBackend disk) throws IOException {
        disk.read(0, buffer.address(), TABLE_BYTES);
        String text = StandardCharsets.UTF_8
                .decode(buffer.buffer().slice(0, TABLE_BYTES))
                .toString()
                .trim();
        return text.isEmpty() ? JSON.createObjectNode() : (ObjectNode) JSON.readTree(text);
    }
}
