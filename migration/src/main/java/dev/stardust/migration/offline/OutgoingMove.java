package dev.stardust.migration.offline;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.volume.DirtyBlocks;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.stream.StreamReceiver;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.core.Effect;
import dev.stardust.migration.core.MigrationOptions;
import dev.stardust.migration.core.RoundProgress;
import dev.stardust.migration.core.RoundStats;
import dev.stardust.migration.disk.BlockFrames;
import dev.stardust.migration.disk.BlockSender;
import dev.stardust.migration.disk.TargetBlocks;
import dev.stardust.migration.page.PageEncoder;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.migration.stream.StreamWriter;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.move.MovedData;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MoveEntry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.apache.pekko.actor.typed.ActorRef;

/** The source of an offline move. It stops the VMs that must restart, sends their data, and renews the reservation. */
final class OutgoingMove extends MoveSide {
    private static final Duration PREPARE_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration POLL_TIMEOUT = Duration.ofSeconds(2);
    private static final RetryPolicy SILENT_TARGET = RetryPolicy.everyMs(50).withinSeconds(30);

    /** The offer must fit into one message between nodes. */
    private static final int MAX_OFFER_BYTES = 160 << 10;

    private final Set<String> restarts;
    private final MigrationOptions terms;
    private final String targetName;

    private volatile LongSupplier doneBlocks = () -> 0;
    private volatile long totalBlocks;
    private volatile RoundProgress ofTarget = RoundProgress.NONE;
    private volatile long sendStartNs = System.nanoTime();
    private volatile List<RoundStats> rounds = List.of();

    OutgoingMove(OfflineMoves.Host host, OfflineMoves.Begin request) {
        super(host, request.move());
        restarts = request.restarts();
        terms = request.terms();
        targetName = host.stateCache().now().hostName(request.move().target());
    }

    @Override
    void transfer(SessionResources resources, Lane timers) throws IOException {
        copies = host.data().followCopies(move, host.stateCache().now(), terms.mibPerSecond());
        timers.every(MoveEntry.RESERVATION_TTL_MS / 3, "renewing the reservation of a move", () -> {
            var unused = host.stateCache().change("renewing the reservation of a move", move::renew);
        });
        if (terms.timeoutS() > 0) {
            timers.after(
                    TimeUnit.SECONDS.toMillis(terms.timeoutS()),
                    () -> cancelled.complete("the move timed out after " + terms.timeoutS() + " s: raise --timeout"));
        }
        List<VmRecord> records = hold.takeOutgoing(restarts, targetName);
        timers.every(0, RetryPolicy.STEADY.delayMs(), "showing the progress of a move", this::describe);
        ClusterState state = await(host.stateCache().current());
        parts = host.data().list(move.vms().keySet(), move.volumes(), move.mirrors(state));
        checkCancelled();
        StreamTransport transport = resources.add(host.streams().get());
        StreamReceiver replies = resources.add(transport.openReceiver());
        String session = offer(
                new OfflineMoves.Offer(records, parts, replies.session(), terms.mibPerSecond(), copiedBlocks(state)));
        StreamWriter link =
                new StreamWriter(resources.add(transport.openSender(Json.read(session, StreamSession.class))));
        // A finished move is kept for its progress, and must not keep its buffers.
        AtomicReference<StreamWriter> open = new AtomicReference<>(link);
        var unused = cancelled.thenRun(() -> Optional.ofNullable(open.get()).ifPresent(StreamWriter::cancel));
        try {
            sendOver(link, replies, session, resources);
        } finally {
            open.set(null);
            long done = doneBlocks.getAsLong();
            doneBlocks = () -> done;
        }
        awaitTarget();
    }

    private void sendOver(StreamWriter link, StreamReceiver replies, String session, SessionResources resources)
            throws IOException {
        link.pace(terms.mibPerSecond());
        link.awaitTarget();
        boolean compares =
                Json.read(session, JsonNode.class).path(OfflineMoves.COMPARES).asBoolean();
        send(link, compares ? new TargetBlocks(replies, link) : TargetBlocks.EMPTY, resources);
    }

    /** Counts the blocks of the mirrors of which the target has never had a complete copy. */
    private long copiedBlocks(ClusterState state) throws IOException {
        List<String> mirrors = move.mirrors(state);
        List<String> present = mirrors.stream()
                .filter(name -> state.find(Kind.MIRRORS, name)
                        .flatMap(entry -> entry.copyOn(move.target()))
                        .filter(copy -> copy.state() != MirrorEntry.State.NEW)
                        .isPresent())
                .toList();
        return present.equals(mirrors)
                ? 0
                : MovedData.blocksOf(host.data().list(move.vms().keySet(), move.volumes(), present))
                        - MovedData.blocksOf(parts);
    }

    private void describe() {
        RoundProgress going = going();
        hold.describe("moving to " + targetName + (going == null ? "" : ", " + going.percent() + "%"));
    }

    private String offer(OfflineMoves.Offer offer) throws IOException {
        String json = Json.write(offer);
        if (json.getBytes(StandardCharsets.UTF_8).length > MAX_OFFER_BYTES) {
            throw new IOException("the settings of the " + move.vms().size() + " VMs that share its volumes exceed "
                    + (MAX_OFFER_BYTES >> 10) + " KiB. Give some of these VMs a clone of the volume");
        }
        OfflineMoves.Accepted accepted = await(this.<OfflineMoves.Accepted>ask(
                PREPARE_TIMEOUT, "preparing the move", replyTo -> new OfflineMoves.Receive(move, json, replyTo)));
        if (accepted.session() == null) {
            throw new IOException("host " + targetName + " refused the move: see its log");
        }
        return accepted.session();
    }

    /**
     * Each part is one round of the page stream. An empty round ends it.
     *
     * @param target empty if the target's disks start with their original content
     */
    private void send(StreamWriter link, TargetBlocks target, SessionResources resources) throws IOException {
        PageEncoder encoder = BlockFrames.encoder(BlockFrames.sink(link, resources), resources);
        sendStartNs = System.nanoTime();
        totalBlocks = MovedData.blocksOf(parts);
        long sentBlocks = 0;
        for (int i = 0; i < parts.size(); i++) {
            if (parts.get(i).type() == MovedData.Type.FILE) {
                measure(parts.get(i), parts.get(i).blocks(), encoder);
                host.data().readFile(parts.get(i), (block, address) -> encoder.block(0, block, address));
            } else {
                sendDisk(parts.get(i), encoder, target);
            }
            sentBlocks += encoder.endRound(i + 1, false).diskBlocks();
        }
        encoder.endRound(parts.size() + 1, true);
        link.finish();
        long bytes = link.bytes() + target.bytes();
        rounds = List.of(new RoundStats(1, 0, 0, 0, 0, 0, 0, sentBlocks, bytes, sendMicros(), 0));
    }

    private void sendDisk(MovedData.Part part, PageEncoder encoder, TargetBlocks target) throws IOException {
        try (MachineDisk disk = host.data().openDisk(part)) {
            boolean seeded = target != TargetBlocks.EMPTY;
            DirtyBlocks blocks = disk.transfer().blocksBeyond(seeded ? part.chunks() : null);
            measure(part, blocks.count(), encoder);
            new BlockSender(disk.transfer(), 0, encoder, seeded).send(blocks, target);
        }
    }

    /** Counts the next blocks that the encoder takes as the whole part, whose other blocks are chunks. */
    private void measure(MovedData.Part part, long blocks, PageEncoder encoder) {
        long before = MovedData.blocksOf(parts.subList(0, parts.indexOf(part)));
        long taken = encoder.taken();
        doneBlocks =
                () -> before + Math.round((double) part.blocks() * (encoder.taken() - taken) / Math.max(1, blocks));
    }

    private long sendMicros() {
        return TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - sendStartNs);
    }

    /** The target syncs its files and commits. */
    private void awaitTarget() throws IOException {
        Retry silence = SILENT_TARGET.start();
        do {
            checkCancelled();
            Optional<MigrationProgress> target = targetProgress();
            if (target.filter(MigrationProgress::ended).isPresent()) {
                if (target.get().outcome().equals(Effect.Outcome.MOVED.name())) {
                    long fetched = target.get().rounds().stream()
                            .mapToLong(RoundStats::wireBytes)
                            .sum();
                    rounds = List.of(rounds.get(0).plusBytes(fetched));
                    return;
                }
                cancelled.complete("");
            }
            target.map(MigrationProgress::going).ifPresent(going -> ofTarget = going);
            target.ifPresent(alive -> silence.reset());
        } while (silence.pause());
        throw new IOException("host " + targetName + " stopped responding: check it with 'stardust node ls'");
    }

    private Optional<MigrationProgress> targetProgress() {
        return Optional.ofNullable(await(this.<MigrationProgress>ask(
                                POLL_TIMEOUT,
                                "reading the progress of a move",
                                replyTo -> new Migrations.GetProgress(move.id(), replyTo))
                        .exceptionally(failure -> null)))
                .filter(MigrationProgress::known);
    }

    private <R> CompletionStage<R> ask(
            Duration timeout, String what, Function<ActorRef<R>, Migrations.Command> message) {
        return host.hosts().ask(move.target(), OfflineMoves.NAME, timeout, what, message);
    }

    /** A failure of the target is the cause of whatever this side has noticed. */
    @Override
    String explain(Throwable failure) {
        return targetProgress()
                .map(MigrationProgress::detail)
                .filter(detail -> !detail.isEmpty())
                .map(detail -> "host " + targetName + " gave up: " + detail)
                .orElseGet(() -> super.explain(failure));
    }

    @Override
    void ended(boolean arrived, String failure) {
        ClusterState now = host.stateCache().now();
        String text = arrived
                ? "has moved with its data from " + now.hostName(move.source()) + " to " + targetName
                        + (move.why() == null ? "" : ", " + move.why())
                : "was not moved to " + targetName + ": " + (failure.isEmpty() ? OfflineMoves.CANCELLED : failure);
        move.vms().keySet().forEach(vm -> host.events().addForVm(vm, now.idOf(vm), text));
        if (move.onlyVolumes()) {
            String event =
                    arrived && move.copies() ? "was copied to " + targetName + " for the VMs that read it" : text;
            move.volumes().forEach(volume -> host.events().add("volume", volume, event));
        }
        rounds.forEach(round -> Measurements.count(Measurements.Counted.MIGRATION_BYTES, round.wireBytes()));
    }

    private RoundProgress going() {
        long total = totalBlocks;
        RoundProgress going = new RoundProgress(1, Math.min(total, doneBlocks.getAsLong()), total, sendMicros())
                .plus(copies.doneBlocks(), copies.totalBlocks())
                .plus(ofTarget.done(), ofTarget.total());
        return going.total() == 0 ? null : going;
    }

    @Override
    MigrationProgress progress() {
        return progress(rounds, going());
    }
}
