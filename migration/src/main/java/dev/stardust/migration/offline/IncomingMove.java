package dev.stardust.migration.offline;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.DirtyBlocks;
import dev.stardust.chunk.volume.DiskTransfer;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.stream.BulkIdle;
import dev.stardust.cluster.stream.FrameHandler;
import dev.stardust.cluster.stream.StreamReceiver;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.core.RoundProgress;
import dev.stardust.migration.core.RoundStats;
import dev.stardust.migration.disk.BlockFrames;
import dev.stardust.migration.disk.BlockHashes;
import dev.stardust.migration.disk.BlockReceiver;
import dev.stardust.migration.page.PageApplier;
import dev.stardust.migration.page.PageFrameException;
import dev.stardust.migration.page.PageStreamTarget;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.migration.stream.StreamWriter;
import dev.stardust.vm.host.move.ChunkFetch;
import dev.stardust.vm.host.move.MovedData;
import dev.stardust.vm.state.Json;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.ActorRef;

/** The target of an offline move. It commits the move once all data is durable on this host. */
final class IncomingMove extends MoveSide implements PageStreamTarget {
    private static final int FRAGMENTS_PER_POLL = 256;

    private final String offerJson;
    private final ActorRef<OfflineMoves.Accepted> source;
    private List<MovedData.Part> offered;
    private volatile ChunkFetch fetch;
    private boolean accepted;

    /** Null if the source compares no blocks. */
    private StreamWriter replies;

    private CompletableFuture<Void> hashing = CompletableFuture.completedFuture(null);

    // The part that is being received: a file, or a disk with its receiver.
    private MovedData.Writer file;
    private MachineDisk disk;
    private BlockReceiver blocks;

    IncomingMove(OfflineMoves.Host host, OfflineMoves.Receive request) {
        super(host, request.move());
        offerJson = request.offer();
        source = request.replyTo();
    }

    @Override
    void transfer(SessionResources resources, Lane timers) throws IOException {
        OfflineMoves.Offer offer = Json.read(offerJson, OfflineMoves.Offer.class);
        validate(offer);
        offered = offer.parts();
        copies = host.data().followCopies(move, host.stateCache().now(), offer.mibPerSecond());
        host.data()
                .requireSpace(
                        offered, Math.max(0, offer.copiedBlocks() - copies.receivedBytes() / DeltaVolume.BLOCK_BYTES));
        hold.takeIncoming(offer.records());
        fetch = host.data().newFetch(offer.mibPerSecond(), cancelled);
        StreamTransport transport = resources.add(host.streams().get());
        StreamReceiver stream = resources.add(transport.openReceiver());
        if (offer.replyTo() != null) {
            replies = new StreamWriter(resources.add(transport.openSender(offer.replyTo())));
            var unused = cancelled.thenRun(replies::cancel);
        }
        accepted = true;
        source.tell(new OfflineMoves.Accepted(((ObjectNode) Json.tree(stream.session()))
                .put(OfflineMoves.COMPARES, replies != null)
                .toString()));
        try {
            nextPart();
            receive(stream, BlockFrames.applier(Integer.MAX_VALUE, this, resources));
        } finally {
            stopHashing();
            closePart();
        }
        hold.awaitCopies(move.mirrors(await(host.stateCache().current())));
        hold.store();
        checkCancelled();
        await(host.stateCache().change("recording a move", move::commit));
    }

    /** The names become paths, so they must be those that the cluster state has reserved. */
    private void validate(OfflineMoves.Offer offer) throws IOException {
        Map<String, Long> offered = new TreeMap<>();
        offer.records().forEach(vm -> offered.put(vm.name(), vm.epoch()));
        boolean valid = offered.equals(move.vms())
                && offer.records().size() == offered.size()
                && offer.records().stream().allMatch(vm -> vm.state().rests())
                && offer.parts().stream()
                        .allMatch(part -> (part.chunks() != null)
                                == (offer.replyTo() != null && part.type() != MovedData.Type.FILE))
                && offer.parts().stream()
                        .allMatch(part -> part.type() == MovedData.Type.VOLUME
                                ? move.volumes().contains(part.owner())
                                : offered.containsKey(part.owner()));
        if (!valid) {
            throw new IOException("the source offered other VMs or volumes than the scheduler has reserved");
        }
    }

    private void receive(StreamReceiver stream, PageApplier applier) throws IOException {
        FrameHandler frames = (buffer, offset, length) -> {
            int rounds = applier.rounds();
            applier.apply(buffer, offset, length);
            if (applier.rounds() > rounds) {
                unchecked(this::nextPart);
            }
            return true;
        };
        BulkIdle idle = BulkIdle.ofStream();
        while (!stream.ended()) {
            checkCancelled();
            stream.pollOrSleep(frames, FRAGMENTS_PER_POLL, idle);
        }
        if (!applier.isComplete() || applier.rounds() != offered.size() + 1) {
            throw new IOException("the stream ended after " + applier.rounds() + " of " + offered.size() + " parts");
        }
    }

    @Override
    public void block(int number, long block, long address) {
        if (file != null) {
            unchecked(() -> file.accept(block, address));
        } else {
            blocksUpTo(block + 1).block(number, block, address);
        }
    }

    @Override
    public void hole(int number, long first, long count) {
        blocksUpTo(first + count).hole(number, first, count);
    }

    @Override
    public void revert(int number, long first, long count) {
        blocksUpTo(first + count).revert(number, first, count);
    }

    private BlockReceiver blocksUpTo(long end) {
        if (disk == null || (end - 1) * DeltaVolume.BLOCK_BYTES >= disk.sizeBytes()) {
            throw new PageFrameException("received a block outside of the offered disks");
        }
        return blocks;
    }

    private void nextPart() throws IOException {
        if (disk != null) {
            hashing.join();
            blocks.endRound();
        }
        closePart();
        if (parts.size() == offered.size()) {
            return;
        }
        MovedData.Part part = offered.get(parts.size());
        parts = offered.subList(0, parts.size() + 1);
        if (part.type() == MovedData.Type.FILE) {
            file = host.data().createFile(part);
            return;
        }
        disk = host.data().createDisk(part, fetch);
        blocks = new BlockReceiver(disk);
        if (replies != null) {
            DiskTransfer content = disk.transfer();
            DirtyBlocks present = content.deltaBlocks();
            hashing = new BlockingTasks(Background.shared().executor("move-hashes"))
                    .run(() -> new BlockHashes(replies).send(content, present))
                    .toCompletableFuture();
            var unused = hashing.exceptionally(failure -> {
                if (!(Causes.of(failure) instanceof CancellationException)) {
                    cancelled.complete("cannot send the hashes of its blocks: " + Causes.text(failure));
                }
                return null;
            });
        }
    }

    private void stopHashing() {
        if (replies != null) {
            replies.cancel();
        }
        hashing.exceptionally(failure -> null).join();
    }

    private void closePart() throws IOException {
        MovedData.Writer openFile = file;
        MachineDisk openDisk = disk;
        file = null;
        disk = null;
        try (openFile;
                openDisk) {
            blocks = null;
        }
    }

    /** The source adds the bytes of the chunks and standby copies, and their progress, to its own. */
    @Override
    MigrationProgress progress() {
        long bytes = fetch == null ? 0 : fetch.wireBytes();
        return progress(
                List.of(new RoundStats(1, 0, 0, 0, 0, 0, 0, 0, bytes + copies.receivedBytes(), 0, 0)),
                new RoundProgress(1, copies.doneBlocks(), copies.totalBlocks(), 0));
    }

    private static void unchecked(BlockingTasks.Step step) {
        try {
            step.run();
        } catch (IOException e) {
            throw new UncheckedIOException(Causes.text(e), e);
        }
    }

    /** The source reads the cause of a refusal from the progress. */
    @Override
    void ended(boolean arrived, String failure) {
        if (!accepted) {
            source.tell(new OfflineMoves.Accepted(null));
        }
    }
}
