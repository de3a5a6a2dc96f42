package dev.stardust.migration.offline;

import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.actor.Migrations.Command;
import dev.stardust.migration.core.MigrationOptions;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.move.MovedData;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.memory.MemoryMeter;
import dev.stardust.vm.state.OfflineMove;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * The actor that runs a host's side of each {@link OfflineMove}, on a background thread. It also answers {@link
 * Migrations.GetProgress} for them.
 */
public final class OfflineMoves {
    /** The actor's name. */
    public static final String NAME = "offline-moves";

    /** The cause of a move that ended without a failure of either host. */
    public static final String CANCELLED = "the move was cancelled, or one of its nodes was restarted";

    private static final int REMEMBERED = 200;
    private static final long STOP_WAIT_MS = 2_000;

    /**
     * The services of the host.
     *
     * @param streams opens a connection to the host's media driver
     */
    public record Host(
            String id,
            StateCache stateCache,
            Hosts hosts,
            EventLog events,
            LocalVmHost vms,
            ActorRef<HostActor.Command> actor,
            MovedData data,
            Supplier<MemoryMeter.Sample> memory,
            Supplier<StreamTransport> streams) {}

    /**
     * Starts a move that the scheduler has reserved, on its source.
     *
     * @param restarts the VMs that may be shut down for it
     */
    public record Begin(
            OfflineMove move, Set<String> restarts, MigrationOptions terms, ActorRef<Migrations.Response> replyTo)
            implements Command, ClusterMessage {}

    /** Asks the target to prepare for a move. {@code offer} is an {@link Offer} as JSON. */
    public record Receive(OfflineMove move, String offer, ActorRef<Accepted> replyTo)
            implements Command, ClusterMessage {}

    /** The response to {@link Receive}: the stream's session as JSON, or null if the target refuses. */
    public record Accepted(String session) implements ClusterMessage {}

    /** Asks how much data some VMs and volumes have. */
    public record Measure(List<String> vms, List<String> volumes, ActorRef<Sizes> replyTo)
            implements Command, ClusterMessage {}

    /**
     * The bytes that a move would read, by VM and by volume. One that could not be measured is missing.
     *
     * @param memory the host memory that each running VM uses
     */
    public record Sizes(Map<String, Long> vms, Map<String, Long> volumes, Map<String, Long> memory)
            implements ClusterMessage {}

    /**
     * The VMs of a move, and the parts that its stream carries, in order.
     *
     * @param replyTo the stream for the hashes of the blocks that the target has
     * @param mibPerSecond the bandwidth limit, or 0
     * @param copiedBlocks the blocks of the standby copies that the target gets beside the stream
     */
    record Offer(
            List<VmRecord> records,
            List<MovedData.Part> parts,
            StreamSession replyTo,
            int mibPerSecond,
            long copiedBlocks) {}

    /** A field of the target's session: its disks start from the parts' chunks, and it sends hashes for each. */
    static final String COMPARES = "compares";

    private final Host host;
    private final Lane threads = Background.shared().lane("offline-move", Lane.UNLIMITED);
    private final Map<String, MoveSide> moves = new LinkedHashMap<>();

    private OfflineMoves(Host host) {
        this.host = host;
    }

    public static Behavior<Command> create(Host host) {
        return Behaviors.setup(context -> new OfflineMoves(host).behavior());
    }

    private Behavior<Command> behavior() {
        return Behaviors.receive(Command.class)
                .onMessage(Begin.class, m -> {
                    start(new OutgoingMove(host, m));
                    m.replyTo().tell(new Migrations.Response(null, ""));
                    return Behaviors.same();
                })
                .onMessage(Receive.class, m -> {
                    start(new IncomingMove(host, m));
                    return Behaviors.same();
                })
                .onMessage(Migrations.GetProgress.class, m -> {
                    MoveSide side = moves.get(m.attempt());
                    m.replyTo().tell(side == null ? MigrationProgress.UNKNOWN : side.progress());
                    return Behaviors.same();
                })
                .onMessage(Measure.class, m -> {
                    threads.execute(() -> m.replyTo().tell(measure(m)));
                    return Behaviors.same();
                })
                .onSignal(PostStop.class, signal -> {
                    moves.values().forEach(MoveSide::abandon);
                    threads.shutdownAndWait(STOP_WAIT_MS);
                    return Behaviors.same();
                })
                .build();
    }

    private void start(MoveSide side) {
        if (moves.putIfAbsent(side.move.id(), side) == null) {
            threads.execute(side::run);
        }
        for (Iterator<MoveSide> oldest = moves.values().iterator(); moves.size() > REMEMBERED && oldest.hasNext(); ) {
            if (oldest.next().hasEnded()) {
                oldest.remove();
            }
        }
    }

    private Sizes measure(Measure request) {
        Sizes sizes = new Sizes(new TreeMap<>(), new TreeMap<>(), new TreeMap<>());
        host.memory().get().vms().forEach((vm, used) -> sizes.memory()
                .put(vm, used.privateBytes() + used.sharedBytes()));
        request.vms().forEach(vm -> bytesOf(List.of(vm), List.of())
                .ifPresent(bytes -> sizes.vms().put(vm, bytes)));
        request.volumes().forEach(volume -> bytesOf(List.of(), List.of(volume))
                .ifPresent(bytes -> sizes.volumes().put(volume, bytes)));
        return sizes;
    }

    private Optional<Long> bytesOf(List<String> vms, List<String> volumes) {
        try {
            // A snapshot or a deduplication pass may replace a disk's files while they are read.
            List<MovedData.Part> parts =
                    RetryPolicy.IMMEDIATE.call(e -> true, () -> host.data().list(vms, volumes, List.of()));
            return Optional.of(MovedData.blocksOf(parts) * DeltaVolume.BLOCK_BYTES);
        } catch (IOException | RuntimeException e) {
            return Optional.empty();
        }
    }
}
