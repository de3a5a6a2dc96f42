package dev.stardust.migration.offline;

import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.stream.FrameHandler;
import dev.stardust.cluster.stream.StreamIdle;
import dev.stardust.cluster.stream.StreamReceiver;
import dev.stardust.migration.page.PageApplier;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.vm.actor.MovedData;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.start.BlockingTasks;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.agrona.concurrent.IdleStrategy;
import org.apache.pekko.actor.typed.ActorRef;

/** The target of an offline move. It commits the move once all data is durable on this host. */
final class IncomingMove extends MoveSide {
    private static final int FRAGMENTS_PER_POLL = 256;

    /** {@link MovedData.Writer} checks the size of each part. */
    private static final long[] ANY_SIZE = {Integer.MAX_VALUE};

    private final String offerJson;
    private final ActorRef<OfflineMoves.Accepted> source;
    private List<MovedData.Part> parts;
    private boolean accepted;

    /** The number of parts that were created, and the last of them while it is open. */
    private int created;

    private MovedData.Writer writer;

    IncomingMove(OfflineMoves.Host host, OfflineMoves.Receive request) {
        super(host, request.move());
        offerJson = request.offer();
        source = request.replyTo();
    }

    @Override
    void transfer(SessionResources resources, Lane timers) throws IOException {
        OfflineMoves.Offer offer = Json.read(offerJson, OfflineMoves.Offer.class);
        validate(offer);
        parts = offer.parts();
        host.data().requireSpace(parts);
        hold.takeIncoming(offer.records());
        resources.add(this::closePart);
        StreamReceiver stream =
                resources.add(resources.add(host.streams().get()).openReceiver());
        PageApplier applier = resources.add(new PageApplier(
                OfflineMoves.noMemory(resources), null, ANY_SIZE, (disk, block, address) -> write(block, address)));
        nextPart();
        accepted = true;
        source.tell(new OfflineMoves.Accepted(Json.write(stream.session())));
        receive(stream, applier);
        for (MovedData.Part part : parts) {
            checkCancelled();
            host.data().fetchOrigin(part);
        }
        hold.store();
        checkCancelled();
        await(host.catalog().change("recording a move", move::commit));
    }

    /** The names become paths, so they must be those that the cluster state has reserved. */
    private void validate(OfflineMoves.Offer offer) throws IOException {
        Map<String, Long> offered = new TreeMap<>();
        offer.records().forEach(vm -> offered.put(vm.name(), vm.epoch()));
        boolean valid = offered.equals(move.vms())
                && offer.records().size() == offered.size()
                && offer.records().stream().allMatch(vm -> vm.state().rests())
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
        IdleStrategy idle = StreamIdle.alert();
        while (!stream.ended()) {
            checkCancelled();
            idle.idle(stream.poll(frames, FRAGMENTS_PER_POLL));
        }
        if (!applier.isComplete() || applier.rounds() != parts.size() + 1) {
            throw new IOException("the stream ended after " + applier.rounds() + " of " + parts.size() + " parts");
        }
    }

    private void write(long block, long address) {
        if (writer == null) {
            throw new IllegalStateException("received a block after the last part");
        }
        unchecked(() -> writer.accept(block, address));
    }

    private void nextPart() throws IOException {
        closePart();
        if (created < parts.size()) {
            writer = host.data().create(parts.get(created++));
        }
    }

    private void closePart() throws IOException {
        MovedData.Writer open = writer;
        writer = null;
        if (open != null) {
            open.close();
        }
    }

    private static void unchecked(BlockingTasks.Step step) {
        try {
            step.run();
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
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
