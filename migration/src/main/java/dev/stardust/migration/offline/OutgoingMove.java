package dev.stardust.migration.offline;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.core.Effect;
import dev.stardust.migration.core.RoundSoFar;
import dev.stardust.migration.core.RoundStats;
import dev.stardust.migration.core.Terms;
import dev.stardust.migration.page.CompressingSink;
import dev.stardust.migration.page.PageCompression;
import dev.stardust.migration.page.PageEncoder;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.migration.stream.StreamWriter;
import dev.stardust.vm.actor.MovedData;
import dev.stardust.vm.actor.VmRecord;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.Picture;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;

/** The source of an offline move. It stops the VMs that must restart, sends their data, and renews the reservation. */
final class OutgoingMove extends MoveSide {
    private static final Duration PREPARE_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration POLL_TIMEOUT = Duration.ofSeconds(2);
    private static final RetryPolicy SILENT_TARGET = RetryPolicy.everyMs(50).withinSeconds(30);

    /** The offer must fit into one message between nodes. */
    private static final int MAX_OFFER_BYTES = 160 << 10;

    private final Set<String> restarts;
    private final Terms terms;
    private final String targetName;
    private final AtomicLong sentBlocks = new AtomicLong();
    private volatile long totalBlocks;
    private volatile long sendStartNs;
    private volatile List<RoundStats> rounds = List.of();

    OutgoingMove(OfflineMoves.Host host, OfflineMoves.Begin request) {
        super(host, request.move());
        restarts = request.restarts();
        terms = request.terms();
        targetName = host.catalog().now().hostName(request.move().target());
    }

    @Override
    void transfer(SessionResources resources, Lane timers) throws IOException {
        timers.every(MoveEntry.RESERVATION_TTL_MS / 3, "renewing the reservation of a move", () -> {
            var unused = host.catalog().change("renewing the reservation of a move", move::renew);
        });
        if (terms.timeoutS() > 0) {
            timers.after(
                    TimeUnit.SECONDS.toMillis(terms.timeoutS()),
                    () -> cancelled.complete("the move timed out after " + terms.timeoutS() + " s: raise --timeout"));
        }
        List<VmRecord> records = hold.takeOutgoing(restarts, targetName);
        timers.every(0, RetryPolicy.STEADY.delayMs(), "showing the progress of a move", this::describe);
        List<MovedData.Part> parts = host.data().list(move.vms().keySet(), move.volumes());
        checkCancelled();
        StreamSession session = offer(new OfflineMoves.Offer(records, parts));
        StreamWriter link = new StreamWriter(
                resources.add(resources.add(host.streams().get()).openSender(session)));
        var unused = cancelled.thenRun(link::cancel);
        link.pace(terms.mibPerSecond());
        link.awaitTarget();
        send(parts, link, resources);
        awaitTarget();
    }

    private void describe() {
        RoundSoFar going = going();
        hold.describe("moving to " + targetName + (going == null ? "" : ", " + going.percent() + "%"));
    }

    private StreamSession offer(OfflineMoves.Offer offer) throws IOException {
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
        return Json.read(accepted.session(), StreamSession.class);
    }

    /** Each part is one round of the page stream. An empty round ends it. */
    private void send(List<MovedData.Part> parts, StreamWriter link, SessionResources resources) throws IOException {
        CompressingSink frames = resources.add(new CompressingSink(
                (frame, offset, length) -> link.send(length, (to, at) -> to.putBytes(at, frame, offset, length)),
                StreamWriter.FRAME_BYTES));
        PageEncoder encoder = resources.add(new PageEncoder(
                OfflineMoves.noMemory(resources),
                null,
                Blake3::hashPages,
                PageCompression.LINES,
                StreamWriter.FRAME_BYTES,
                frames));
        sendStartNs = System.nanoTime();
        totalBlocks = parts.stream().mapToLong(MovedData.Part::blocks).sum();
        for (int i = 0; i < parts.size(); i++) {
            host.data().read(parts.get(i), (block, address) -> {
                encoder.block(0, block, address);
                sentBlocks.incrementAndGet();
            });
            encoder.endRound(i + 1, false);
        }
        encoder.endRound(parts.size() + 1, true);
        link.finish();
        rounds = List.of(new RoundStats(1, 0, 0, 0, 0, 0, 0, sentBlocks.get(), link.bytes(), sendMicros(), 0));
    }

    private long sendMicros() {
        return TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - sendStartNs);
    }

    /** The target syncs its files, fetches the chunks that it lacks, and commits. */
    private void awaitTarget() throws IOException {
        Retry silence = SILENT_TARGET.start();
        do {
            checkCancelled();
            Optional<MigrationProgress> target = targetProgress();
            if (target.filter(MigrationProgress::ended).isPresent()) {
                if (target.get().outcome().equals(Effect.Outcome.MOVED.name())) {
                    return;
                }
                cancelled.complete("");
            }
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
        Picture now = host.catalog().now();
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

    private RoundSoFar going() {
        long total = totalBlocks;
        return total == 0 ? null : new RoundSoFar(1, Math.min(total, sentBlocks.get()), total, sendMicros());
    }

    @Override
    MigrationProgress progress() {
        return progress(rounds, going());
    }
}
