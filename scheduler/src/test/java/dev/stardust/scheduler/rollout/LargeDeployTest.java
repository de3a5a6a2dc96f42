package dev.stardust.scheduler.rollout;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.MemoryLeader;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.TestCluster;
import dev.stardust.scheduler.actor.Scheduler;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.deploy.DiskResize;
import dev.stardust.scheduler.request.CompressedVmList;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.SchedulerCommand;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.Update;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RolloutEntry;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Deploys that fit neither in a transaction nor in a message, through the real scheduler on fake hosts. */
class LargeDeployTest {
    private static final Duration LIMIT = Duration.ofMinutes(10);
    private static final int FRAME_BYTES = 256 << 10;
    private static final int GROUPS = 10;
    private static final String ROLLING = "update: {maxUnavailable: 100, healthyS: 0}";
    private static final int BAD_MIB = 48;

    private final FakeHosts fake = new FakeHosts();
    private final List<String> hostIds = IntStream.range(0, 100)
            .mapToObj(i -> UUID.nameUUIDFromBytes(new byte[] {(byte) i}).toString())
            .toList();

    /** The memory of each VM that the hosts run. */
    private final Map<String, Integer> running = new ConcurrentHashMap<>();

    private final AtomicInteger restarts = new AtomicInteger();
    private final AtomicInteger largestMessageBytes = new AtomicInteger();
    private int count;
    private long term;
    private MemoryLeader store;
    private StateCache stateCache;
    private SchedulerClient client;
    private volatile ActorRef<SchedulerCommand> scheduler;

    @BeforeEach
    void createCluster() {
        TestCluster cluster = new TestCluster().write(ClusterSetting.REBALANCE.set("off"));
        hostIds.forEach(id -> cluster.host(id, 2, 16_384));
        elect(cluster.state(), state -> false);
    }

    @AfterEach
    void stop() {
        fake.close();
    }

    private void elect(KvState state, Predicate<KvState> dies) {
        MemoryLeader next = new MemoryLeader(state, ++term);
        next.dieWhen(dies);
        store = next;
        stateCache = StateCache.of(next);
        Hosts hosts = fake.connect(
                hostIds, message -> receive(message, next.leaderTerm().isPresent()));
        scheduler = fake.spawn(Scheduler.create(stateCache, hosts));
        client = new SchedulerClient(() -> Optional.of(hostIds.get(0)), hosts, null);
    }

    /** Waits until the leader has died, and starts the next one. */
    private void electNext(Predicate<KvState> dies) throws InterruptedException {
        eventually(LIMIT, "the leader dies", () -> store.leaderTerm().isEmpty());
        fake.stop(scheduler);
        elect(store.now(), dies);
    }

    private void receive(Object message, boolean fromLeader) {
        if (message instanceof SchedulerCommand command) {
            if (command instanceof Deploy deploy) {
                largestMessageBytes.accumulateAndGet(
                        deploy.packedVms().length + Json.write(deploy.options()).length(), Math::max);
            }
            scheduler.tell(command);
        } else if (message instanceof HostActor.Describe describe) {
            List<VmView> views = Stream.of(describe.vm())
                    .filter(running::containsKey)
                    .map(FakeHosts::running)
                    .toList();
            describe.replyTo().tell(new HostActor.HostReport("", views, false));
        } else if (message instanceof HostActor.StartVm start) {
            start.replyTo().tell(run(start.spec(), fromLeader));
        } else if (message instanceof HostActor.RunAs change) {
            change.replyTo()
                    .tell(
                            running.containsKey(change.vm())
                                    ? run(change.spec(), fromLeader)
                                    : VmReply.failed(change.vm(), ErrorCode.NOT_FOUND, "no such VM"));
        } else if (message instanceof HostActor.LifecycleRequest act) {
            if (fromLeader) {
                running.remove(act.vm());
            }
            act.replyTo().tell(VmReply.done(act.vm()));
        }
    }

    private VmReply run(ResolvedSpec spec, boolean fromLeader) {
        if (!fromLeader || (spec.memoryMib() == BAD_MIB && spec.name().equals("g2-1"))) {
            return new VmReply(spec.name(), ErrorCode.REFUSED, "it does not boot", null, ErrorCode.REFUSED);
        }
        Integer before = running.put(spec.name(), spec.memoryMib());
        if (before != null && before != spec.memoryMib()) {
            restarts.incrementAndGet();
        }
        return VmReply.done(spec.name());
    }

    private CompletableFuture<SchedulerClient.Decision> deploy(String update, int memoryMib) {
        String text = "name: d\nnetwork: n\n" + update + "\nvms:\n"
                + IntStream.range(0, GROUPS)
                        .mapToObj(i ->
                                "- {name: g" + i + ", count: " + count / GROUPS + ", memory: " + memoryMib + "MiB}\n")
                        .collect(Collectors.joining());
        DeploymentSpec file = DeploymentSpec.parse("d.yaml", text, Map.of());
        List<VmEntry> vms = file.vms().stream()
                .map(vm -> VmEntry.of(vm, ResolvedSpec.of(vm, ClusterState.EMPTY, null), "d", ""))
                .toList();
        Revision revision = Revision.of("d.yaml", text, Map.of(), "deploy", true, Set.of());
        restarts.set(0);
        return client.deploy(
                        "d",
                        vms,
                        new DeployOptions(
                                true,
                                Set.of(),
                                false,
                                file.update(),
                                revision,
                                null,
                                Set.of(),
                                List.of(),
                                Set.of(),
                                null))
                .toCompletableFuture();
    }

    /** Submits a deploy during which the leader dies. */
    private void deployUntil(Predicate<KvState> dies, String update, int memoryMib) {
        store.dieWhen(dies);
        deploy(update, memoryMib).exceptionally(leaderDied -> null).join();
    }

    private void awaitNoRollout() throws InterruptedException {
        eventually(LIMIT, "the rollout and its steps are deleted", () -> {
            ClusterState now = stateCache.now();
            return now.all(Kind.ROLLOUTS).isEmpty()
                    && now.all(Kind.ROLLOUT_STEPS).isEmpty();
        });
    }

    private void assertAllRun(int memoryMib, int revision) throws InterruptedException {
        awaitNoRollout();
        ClusterState now = stateCache.now();
        DeploymentStatus status = DeploymentStatus.of(now, "d");
        assertEquals(revision, status.revision());
        assertEquals(
                Map.of(memoryMib, (long) count),
                running.values().stream().collect(Collectors.groupingBy(mib -> mib, Collectors.counting())));
        assertEquals(
                Map.of(List.of(memoryMib, revision, true), (long) count),
                now.vms().values().stream()
                        .collect(Collectors.groupingBy(
                                vm -> Arrays.<Object>asList(
                                        vm.spec().memoryMib(), status.revisionOf(now, vm), status.isUpToDate(vm)),
                                Collectors.counting())));
        assertEquals(count, NetworkMember.all(now).size());
    }

    private Optional<RolloutEntry> rollout() {
        return stateCache.now().find(Kind.ROLLOUTS, "d");
    }

    private void createWhileLeadersDie() throws InterruptedException {
        deployUntil(state -> state.get(Kind.ROLLOUT_STEPS.key("d/g0-1")).isPresent(), "", 32);
        electNext(state -> false);
        awaitNoRollout();
        assertEquals(Map.of(), stateCache.now().vms());

        deployUntil(state -> rollout().isPresent(), "", 32);
        assertEquals(Map.of(), stateCache.now().vms());
        electNext(state -> state.get(Kind.VMS.key("g0-1")).isPresent());
        eventually(LIMIT, "the first VMs are written", () -> store.leaderTerm().isEmpty());
        assertTrue(stateCache.now().vms().size() < count);
        assertThrows(ClusterException.class, () -> LargeRollout.requireAllWritten(stateCache.now()));
        electNext(state -> false);
        assertAllRun(32, 1);
    }

    private void rollBackWhileLeadersDie(int memoryMib, int revision) throws InterruptedException {
        deployUntil(state -> restarts.get() > count / 20, ROLLING, BAD_MIB);
        electNext(state -> rollout().map(RolloutEntry::failure).isPresent() && running.get("g0-1") == memoryMib);
        electNext(state -> false);
        assertAllRun(memoryMib, revision);
        String note = Revision.all(stateCache.now(), "d").get(revision).note();
        assertTrue(note.contains("rolled back to " + (revision - 1) + ": g2-1"), note);
    }

    @Test
    @Tag("soak")
    void newLeadersResumeTheCreationAndTheRollbackOfALargeDeployment() throws Exception {
        count = 2_100;
        createWhileLeadersDie();
        rollBackWhileLeadersDie(32, 2);
    }

    @Test
    @Tag("soak")
    void newLeadersResumeEveryChangeOfTheLargestDeployment() throws Exception {
        count = DeploymentSpec.MAX_VMS;
        createWhileLeadersDie();

        deployUntil(state -> stateCache.now().vms().get("g0-1").spec().memoryMib() == 40, "", 40);
        electNext(state -> restarts.get() > count / 2);
        electNext(state -> false);
        assertAllRun(40, 2);

        deployUntil(state -> restarts.get() > count / 2, ROLLING, 64);
        electNext(state -> false);
        assertAllRun(64, 3);

        rollBackWhileLeadersDie(64, 4);

        SchedulerClient.Decision again = deploy(ROLLING, 64).join();
        assertEquals(count, again.decided().changes().size());
        assertTrue(CompressedVmList.of(again.decided().changes()).length < DeployParts.MAX_MESSAGE_BYTES);
        client.follow(again, progress -> {}).toCompletableFuture().join();
        assertEquals(0, restarts.get());
        assertTrue(largestMessageBytes.get() < FRAME_BYTES, largestMessageBytes + " bytes");

        awaitNoRollout();
        for (String vm : stateCache.now().vms().keySet()) {
            client.decide("removing", replyTo -> new Remove(vm, true, replyTo))
                    .toCompletableFuture()
                    .join();
        }
        assertEquals(Map.of(), running);
        assertEquals(Map.of(), stateCache.now().vms());
    }

    @Test
    void theLargestDeployAndItsRefusalsFitInMessages() {
        count = DeploymentSpec.MAX_VMS;
        String refusal = Causes.text(
                assertThrows(CompletionException.class, () -> deploy("", 10_000).join()));
        assertTrue(
                refusal.startsWith("cannot place g0-101: ") && refusal.length() < FRAME_BYTES / 4,
                refusal.substring(0, 40));
        assertTrue(largestMessageBytes.get() < FRAME_BYTES, largestMessageBytes + " bytes");
    }

    @Test
    void optionsThatDoNotFitInTheHistoryAreRefusedBeforeAnythingIsStored() {
        List<VmEntry> vms = IntStream.range(0, 1_100)
                .mapToObj(i -> TestCluster.entry("v".repeat(58) + i, 8))
                .toList();
        Set<String> names = vms.stream().map(vm -> vm.spec().name()).collect(Collectors.toSet());
        Revision revision = Revision.of("d.yaml", "", Map.of(), "deploy", true, names);
        DeployOptions options =
                new DeployOptions(true, names, false, null, revision, null, Set.of(), List.of(), Set.of(), null);
        String refusal = assertThrows(
                        ClusterException.class, () -> DeploymentPlan.of(stateCache.now(), "d", vms, options))
                .getMessage();
        assertTrue(refusal.contains("Name fewer VMs with --fresh-disk"), refusal);
    }

    @Test
    void thePartsOfADeployRestoreItsOptionsAndNeedTheirPredecessors() {
        Set<String> live =
                new Random(1).longs(36_000).mapToObj(Long::toHexString).collect(Collectors.toSet());
        Revision revision = Revision.of("d.yaml", "text", Map.of("v", 2), "deploy", true, Set.of());
        DeployOptions options = new DeployOptions(
                true,
                Set.of("v"),
                false,
                new Update(2, 0, 9, true, false),
                revision,
                "plan",
                Set.of("v"),
                List.of(new DiskResize("a", 1, "b", 2, "c")),
                live,
                null);
        List<VmEntry> vms = List.of(TestCluster.entry("v", 8));
        List<Deploy> parts = DeployParts.split("d", vms, options).stream()
                .map(part -> fake.overTheWire(part.apply(null)))
                .toList();

        DeployParts leader = new DeployParts();
        assertFalse(leader.add(parts.get(1)));
        assertTrue(leader.add(parts.get(0)));
        assertEquals(Optional.empty(), leader.completedBy(parts.get(0)));
        assertTrue(leader.add(parts.get(1)));
        Deploy whole = leader.completedBy(parts.get(1)).orElseThrow();
        assertEquals(vms, CompressedVmList.open(whole.packedVms()));
        assertEquals(Json.write(options), Json.write(whole.options()));
        assertThrows(
                IllegalArgumentException.class, () -> parts.get(0).plan(stateCache.now()), "a part alone is no deploy");
    }
}
