package dev.stardust.migration.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.typesafe.config.ConfigFactory;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.kv.TxnResult;
import dev.stardust.cluster.kv.WatchEvent;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.MigrationLimits;
import dev.stardust.migration.core.MigrationRecord;
import dev.stardust.migration.core.PeerMessage;
import dev.stardust.migration.core.RoundStats;
import dev.stardust.migration.core.WorkerCommand;
import dev.stardust.migration.core.WorkerResult;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.FishingOutcomes;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.ActorRef;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests the migration actor against the real cluster state logic. A probe stands in for the other host. */
final class MigrationsTest {
    private static final Attempt ATTEMPT = new Attempt("m1", "web", "a", "b", 1);
    private static final Duration PATIENCE = Duration.ofMinutes(1);

    /** A very short commit timeout; all other timeouts are long. */
    private static final MigrationLimits LIMITS =
            new MigrationLimits(500, 500, 60_000, 60_000, 50, 20, 20, 20, 60_000, 5, 3, 8, 1_000);

    private final ActorTestKit kit = ActorTestKit.create(ConfigFactory.empty());
    private final TestProbe<Migrations.Command> target = kit.createTestProbe();
    private final OneVoter kvStore = new OneVoter();
    private final List<WorkerCommand> commands = new CopyOnWriteArrayList<>();
    private ActorRef<Migrations.Command> source;

    @BeforeEach
    void handOverToASilentTarget() {
        kvStore.write(entering("a"), entering("b"), Kind.PLACEMENTS.put("web", new Placement("a", 1)));
        source = kit.spawn(Migrations.create("a", kvStore, this::work, host -> target.ref(), Set::of, LIMITS));
        source.tell(new Migrations.Migrate(ATTEMPT, "{}", null, kit.system().ignoreRef()));
        await("offer");
        source.tell(PeerWire.of(new PeerMessage.Accepted(ATTEMPT, "session")));
        await("ask");
    }

    @AfterEach
    void end() {
        kit.shutdownTestKit();
    }

    @Test
    void handedOverGuestResumesOnSourceOnlyAfterTargetIsRemoved() {
        source.tell(new Migrations.Cancel("web", kit.system().ignoreRef()));
        for (int asked = 0; asked < 10; asked++) {
            await("ask");
        }
        assertEquals(new WorkerCommand.Withdraw(ATTEMPT), commands.get(commands.size() - 1));
        assertTrue(ClusterState.of(kvStore.now()).mayRunAhead("web"));

        kvStore.write(Kind.HOSTS.delete("b"));
        target.awaitAssert(PATIENCE, () -> {
            assertEquals(new WorkerCommand.ResumeSource(ATTEMPT, 1), commands.get(commands.size() - 1));
            return null;
        });
        assertEquals(Optional.empty(), ClusterState.of(kvStore.now()).goingTo("web"));
    }

    @Test
    void aCopyThatTheTargetMayHaveRunIsNotResumedAfterAFailoverToTheSource() {
        kvStore.write(
                new Op.Put(
                        MigrationRecord.key("web"),
                        new MigrationRecord(ATTEMPT, MigrationRecord.State.COMMITTED).toJson()),
                Kind.PLACEMENTS.put("web", new Placement("b", 2)));
        awaitProgress(progress -> progress.phase().equals("RESUMING"));
        kvStore.write(Kind.MIGRATIONS.delete("web"), Kind.PLACEMENTS.put("web", new Placement("a", 3)));
        awaitProgress(progress -> progress.outcome().equals("LOST"));
        assertEquals(new WorkerCommand.DiscardSource(ATTEMPT), commands.get(commands.size() - 1));
        assertFalse(commands.stream().anyMatch(WorkerCommand.ResumeSource.class::isInstance));
    }

    @Test
    void aRemovedVmIsNotReportedAsLost() {
        kvStore.write(Kind.MIGRATIONS.delete("web"), Kind.PLACEMENTS.delete("web"), Kind.HOSTS.delete("b"));
        awaitProgress(progress ->
                progress.outcome().equals("ABORTED") && progress.detail().equals("VM web was removed"));
        assertEquals(new WorkerCommand.DiscardSource(ATTEMPT), commands.get(commands.size() - 1));
    }

    private void awaitProgress(Predicate<MigrationProgress> expected) {
        TestProbe<MigrationProgress> client = kit.createTestProbe();
        client.awaitAssert(PATIENCE, () -> {
            source.tell(new Migrations.GetProgress(ATTEMPT.id(), client.ref()));
            MigrationProgress progress = client.receiveMessage(PATIENCE);
            assertTrue(expected.test(progress), progress::toString);
            return null;
        });
    }

    @Test
    void staleTransactionDoesNotApplyAfterNodeRestart() {
        Txn open = kvStore.proposed.get(0);
        KvState again = applied(kvStore.before, List.of(entering("a")));
        assertTrue(kvStore.before.apply(1, Long.MAX_VALUE, open).result().applied());
        assertFalse(again.apply(1, Long.MAX_VALUE, open).result().applied());
    }

    private CompletionStage<WorkerResult> work(WorkerCommand command) {
        commands.add(command);
        return CompletableFuture.completedStage(
                command instanceof WorkerCommand.Round
                        ? new WorkerResult.Round(new RoundStats(1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0))
                        : command instanceof WorkerCommand.Withdraw
                                ? new WorkerResult.HandedOver(true)
                                : new WorkerResult.Ok());
    }

    private void await(String kind) {
        target.fishForMessage(
                PATIENCE,
                told -> ((PeerWire) told).kind().equals(kind)
                        ? FishingOutcomes.complete()
                        : FishingOutcomes.continueAndIgnore());
    }

    private static Op entering(String host) {
        return Kind.HOSTS.put(
                host,
                new HostEntry(host, HostAddress.ofPortBase("127.0.0.1", 7700), 1024, 2, null, false, HostEntry.LEVEL));
    }

    private static KvState applied(KvState state, List<Op> ops) {
        return state.apply(1, state.index() + 1, new Txn(UUID.randomUUID().toString(), List.of(), ops))
                .state();
    }

    private static final class OneVoter implements KvStore {
        final List<Txn> proposed = new CopyOnWriteArrayList<>();

        /** The state at the time of the first proposal. */
        volatile KvState before;

        private KvState state = KvState.EMPTY;

        synchronized void write(Op... ops) {
            state = applied(state, List.of(ops));
        }

        @Override
        public synchronized CompletionStage<TxnResult> commit(Txn txn) {
            before = proposed.isEmpty() ? state : before;
            proposed.add(txn);
            KvState.Applied applied = state.apply(1, state.index() + 1, txn);
            state = applied.state();
            return CompletableFuture.completedStage(applied.result());
        }

        @Override
        public CompletionStage<KvState> current() {
            return CompletableFuture.completedStage(now());
        }

        @Override
        public synchronized KvState now() {
            return state;
        }

        @Override
        public OptionalLong leaderTerm() {
            return OptionalLong.of(1);
        }

        @Override
        public Optional<String> leader() {
            return Optional.of("a");
        }

        @Override
        public Watch watch(Consumer<List<WatchEvent>> listener) {
            throw new UnsupportedOperationException("migrations watch nothing");
        }
    }
}
