package dev.stardust.migration.worker;

import dev.stardust.chunk.volume.DirtyBlocks;
import dev.stardust.chunk.volume.DiskTransfer;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.stream.StreamSender;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.migration.disk.BlockHashes;
import dev.stardust.migration.page.PageFrameException;
import dev.stardust.migration.stream.StreamWriter;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Sends the hashes of the blocks that the target's disks had before the migration, on a thread of its own. */
final class TargetHashes implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(TargetHashes.class);

    private final Map<Integer, DiskTransfer> disks = new TreeMap<>();
    private final Map<Integer, DirtyBlocks> blocks = new TreeMap<>();
    private StreamSender sender;
    private StreamWriter stream;
    private CompletableFuture<Void> sent;

    /** @param volumes null for each disk that accepts no blocks */
    TargetHashes(MachineDisk[] volumes) {
        for (int i = 0; i < volumes.length; i++) {
            DirtyBlocks present =
                    volumes[i] == null ? null : volumes[i].transfer().deltaBlocks();
            if (present != null && !present.isEmpty()) {
                disks.put(i, volumes[i].transfer());
                blocks.put(i, present);
            }
        }
    }

    List<Integer> disks() {
        return List.copyOf(disks.keySet());
    }

    /** Whether the disks have blocks of which the source knows nothing. */
    boolean isPending() {
        return !disks.isEmpty() && sent == null;
    }

    void start(StreamTransport transport, StreamSession source) {
        if (!isPending()) {
            throw new PageFrameException("the source asked for hashes that the target did not offer");
        }
        sender = transport.openSender(source);
        stream = new StreamWriter(sender);
        sent = CompletableFuture.runAsync(this::send, Background.shared().executor("send-hashes"));
    }

    /** A failure breaks the stream, which ends the migration on the source. */
    private void send() {
        try {
            stream.awaitTarget();
            BlockHashes hashes = new BlockHashes(stream);
            for (int disk : disks.keySet()) {
                hashes.send(disks.get(disk), blocks.get(disk));
            }
        } catch (IOException | RuntimeException e) {
            LOG.info("cannot send the hashes of the disk blocks that this host has: {}", e.toString());
            sender.close();
        }
    }

    @Override
    public void close() {
        if (sent != null) {
            stream.cancel();
            sent.join();
            sender.close();
        }
    }
}
