package dev.stardust.ops.node;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.kv.RaftSettings;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.migration.core.Attempt;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.GuestLog.Heartbeat;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cluster.HostNames;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.scheduler.move.Move;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MoveEntry;
import dev.stardust.vm.state.VmEntry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/** Runs two complete nodes, including their workers, in one JVM. */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class EmbeddedNodeTest {
    private static final int LIMIT_S = 240;
    private static final String IDLE = "rate_mibs=0";

    @TempDir
    static Path directory;

    private static EmbeddedNode one;
    private static EmbeddedNode two;
    private static VmReply firstReplyAfterJoin;

    @BeforeAll
    static void startNodes() throws Exception {
        Files.setPosixFilePermissions(
                Files.createDirectory(directory.resolve("one")), PosixFilePermissions.fromString("rwxr-xr-x"));
        one = start("one");
        two = start("two");
        await(one.ask(Nodes.INIT, null));
        CompletionStage<VmReply> asked = two.join(one).thenCompose(joined -> two.service()
                .member()
                .hostClient()
                .tell(
                        idOf(two),
                        "absent",
                        Duration.ofSeconds(LIMIT_S),
                        told -> new HostActor.LifecycleRequest("absent", HostActor.Verb.START, told)));
        firstReplyAfterJoin = await(asked);
    }

    /** A host that has not read its inventory refuses every start as "still starting". */
    @Test
    @Order(1)
    void aHostAcceptsStartsAsSoonAsItsJoinReturns() {
        assertEquals(ErrorCode.NOT_FOUND, firstReplyAfterJoin.code(), firstReplyAfterJoin::toString);
    }

    @Test
    @Order(1)
    void nodesOnLoopbackUseTlsAndPrivateDataDirectories() throws Exception {
        for (EmbeddedNode node : List.of(one, two)) {
            assertEquals(TlsStage.REQUIRES, node.service().member().tlsStage());
        }
        for (String name : List.of("one", "two")) {
            assertEquals(
                    "rwx------", PosixFilePermissions.toString(Files.getPosixFilePermissions(directory.resolve(name))));
        }
    }

    @AfterAll
    static void endNodes() throws IOException {
        if (two != null) {
            two.close();
        }
        one.close();
    }

    @Test
    @Order(1)
    void aBusyGuestMigratesBetweenTheNodes() throws Exception {
        Path image = directory.resolve("disk.raw");
        byte[] content = new byte[2 << 20];
        new Random(5).nextBytes(content);
        Files.write(image, content);
        await(one.ask(Images.IMPORT, new Images.Import("disk", image.toString(), null)));
        ObjectNode vm = vm("busy", "ws_mib=4 rate_mibs=8 hb_ms=100 disk_kibs=256 disk_ws_mib=1");
        vm.putArray("disks").addObject().put("image", "disk");
        await(one.ask(Vms.RUN, vm));
        beatsAfter("one", 3);
        Vms.Migration moved = await(one.ask(Vms.MIGRATE, new Vms.Migrate("two", null, null, null), "vm", "busy"));
        assertTrue(moved.rounds().size() >= 2, moved::toString);
        List<Heartbeat> beats = beatsAfter("two", beats("two").size() + 4);
        for (int i = 0; i < beats.size(); i++) {
            assertEquals(i + 1, beats.get(i).n());
            assertEquals(0, beats.get(i).errors(), beats::toString);
        }
        assertTrue(beats.get(beats.size() - 1).diskChecked() > 0, beats::toString);
        Vms.Vm now = await(two.ask(Vms.GET, null, "vm", "busy")).vm();
        assertEquals("two", now.host(), now::toString);
        assertEquals(2, now.epoch(), now::toString);
        assertEquals(ProcessHandle.current().pid(), now.workerPid(), now::toString);
    }

    @Test
    @Order(1)
    void theNameOfAnInterruptedJoinIsListedAndCanBeFreed() throws Exception {
        HostNames names = new HostNames(one.catalog());
        await(names.reserve("early", "early-1"));
        assertEquals(List.of("early joining none "), incompleteHosts());
        String why = refusal(two.ask(Nodes.ADMIT, new Nodes.Newcomer("early-2", "early", "127.0.0.1:1", null)));
        assertTrue(why.contains("'stardust node rm early'"), why);

        await(two.ask(Nodes.REMOVE, null, "host", "early"));
        assertEquals(List.of(), incompleteHosts());
        why = refusal(names.take("early", "early-1", List.of()));
        assertTrue(why.contains("was removed"), why);
        await(names.reserve("early", "early-2"));
        await(one.ask(Nodes.REMOVE, null, "host", "early-2"));
    }

    @Test
    @Order(1)
    void theVoteOfAnInterruptedJoinIsListedAndCanBeRemoved() throws Exception {
        String api = interruptJoinAsVoter("late");
        assertEquals(List.of("late joining voter " + api), incompleteHosts());

        await(one.ask(Nodes.REMOVE, null, "host", "late"));
        assertEquals(List.of(), incompleteHosts());
        assertEquals(2, one.service().member().kvStore().voters().size());
    }

    @Test
    @Order(1)
    @Tag("soak")
    void theLeaderRemovesTheVoteOfAJoinThatIsNeverCompleted() throws Exception {
        String api = interruptJoinAsVoter("lost");
        write(new Op.LeaseEnd("joining-lost-1", "expired"));
        assertEquals(List.of("lost-1 incomplete voter " + api), incompleteHosts());

        write(Kind.SETTINGS.put("voter-after", "1"));
        eventually(
                "its vote is gone",
                () -> one.service().member().kvStore().voters().size() == 2);
        write(Kind.SETTINGS.delete("voter-after"));
        assertEquals(List.of(), incompleteHosts());
    }

    @Test
    @Order(1)
    @Tag("soak")
    void aNodeWhoseJoinWasRefusedCanCreateItsOwnCluster() throws Exception {
        try (EmbeddedNode namesake = start("two", directory.resolve("namesake"), "--hypervisor", "qemu")) {
            String why = refusal(namesake.join(one));
            assertTrue(why.contains("a host named two already exists"), why);
            String before = await(namesake.ask(Nodes.SELF, null)).id();

            await(namesake.ask(Nodes.INIT, null));
            assertEquals(1, await(namesake.ask(Nodes.CLUSTER, null)).alive());
            assertNotEquals(before, idOf(namesake), "the first cluster may know that id");
        }
    }

    @Test
    @Order(2)
    void theEventsOfARemovedVmAreMarkedOnceItsNameIsReused() throws Exception {
        await(one.ask(Vms.RUN, vm("twin", IDLE)));
        removeVm("twin");
        await(two.ask(Vms.RUN, vm("twin", IDLE)));
        eventually("both have run", () -> twinEvents("running").size() == 2);
        assertEquals(List.of(true, false), twinEvents("running"));
        assertEquals(List.of(true, false), twinEvents("run VM twin"));
        assertEquals(List.of(true), twinEvents("remove VM twin"));
        removeVm("twin");
    }

    /** Whether each event with that text is marked as one of an earlier VM. */
    private static List<Boolean> twinEvents(String text) {
        return one.ask(Upkeep.EVENTS, null, "name", "twin").toCompletableFuture().join().events().stream()
                .filter(event -> event.text().startsWith(text))
                .map(event -> event.earlierVm() != null)
                .toList();
    }

    @Test
    @Order(2)
    void aCloneDoesNotDescendFromALaterSnapshotWithTheNameOfItsSource() throws Exception {
        await(one.ask(Vms.RUN, vm("source", IDLE)));
        snapshot("source", "seed");
        await(one.ask(Snapshots.CLONE, new Snapshots.Clone("seed", List.of("early", "late"), "one", null, null)));
        assertEquals("seed", snapshot("early", "of-early").parent());

        await(one.ask(Snapshots.REMOVE, null, "snapshot", "seed"));
        snapshot("source", "seed");
        assertNull(snapshot("late", "of-late").parent());
        for (String vm : List.of("source", "early", "late")) {
            removeVm(vm);
        }
    }

    @Test
    @Order(2)
    void aVmDoesNotDescendFromStateThatWasDiscarded() throws Exception {
        await(one.ask(Vms.RUN, vm("undone", IDLE)));
        snapshot("undone", "first");

        await(one.ask(Snapshots.RESTORE, new Snapshots.Restore("first", false), "vm", "undone"));
        assertEquals("first", failoverSource("undone"));
        await(one.ask(Snapshots.RESET, new Snapshots.Reset(false), "vm", "undone"));
        assertNull(failoverSource("undone"));
        assertNull(snapshot("undone", "after").parent());
        assertEquals("after", failoverSource("undone"));

        await(one.ask(Volumes.CREATE, new Volumes.Create("data", "16MiB", "one", null)));
        await(one.ask(Vms.STOP, null, "vm", "undone"));
        VmEntry vm = await(one.catalog().current()).vms().get("undone");
        write(Kind.VMS.put(
                "undone", vm.with(vm.spec().withVolumes(List.of(new VolumeMount("data", "/data", false, 16))))));
        await(one.ask(Volumes.RESET, new Volumes.GoBack(null, true), "volume", "data"));
        assertNull(failoverSource("undone"));
        removeVm("undone");
    }

    @Test
    @Order(2)
    void clonesOfAVolumeSnapshotHaveItsContents() throws Exception {
        await(one.ask(Volumes.CREATE, new Volumes.Create("master", "16MiB", "one", null)));
        Volumes.Moment saved = await(one.ask(Volumes.SNAPSHOT, new Volumes.Keep("v1"), "volume", "master"));
        await(one.ask(Volumes.CLONE, new Volumes.Copies(List.of("copy-1", "copy-2"), "two"), "volume", saved.name()));
        for (String copy : List.of("copy-1", "copy-2")) {
            assertEquals(
                    saved.manifest(),
                    await(one.ask(Volumes.EXPORT, null, "volume", copy)).manifest());
            assertEquals(
                    "two", await(one.ask(Volumes.GET, null, "volume", copy)).host());
            await(one.ask(Volumes.REMOVE, null, "volume", copy));
        }
        await(one.ask(Volumes.REMOVE, null, "volume", saved.name()));
        await(one.ask(Volumes.REMOVE, null, "volume", "master"));
    }

    /** The workers of these nodes have no fence, so the VMs cannot have a failover policy. */
    private static String failoverSource(String vm) throws Exception {
        return await(one.catalog().current()).vms().get(vm).at();
    }

    private static Snapshots.Snapshot snapshot(String vm, String name) throws Exception {
        return await(one.ask(
                Snapshots.CREATE,
                new Snapshots.Create(name, null, false, null, null, null, null, null, null),
                "vm",
                vm));
    }

    private static void removeVm(String vm) throws Exception {
        await(one.ask(Vms.REMOVE, null, "vm", vm, "force", "true"));
    }

    /** Joins as far as a node gets before it writes its host entry. Returns the address that its API would have. */
    private static String interruptJoinAsVoter(String name) throws Exception {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", LocalCluster.freePortBase(1));
        String id = name + "-1";
        Authority authority = Authority.parse(Files.readString(directory.resolve("one/authority.key")));
        RaftKvStore peer = RaftKvStore.start(
                RaftSettings.joining(
                        id, address.raft(), one.service().member().identity().group(), directory.resolve(name)),
                new Credentials(authority, address.host(), Instant::now));
        try (peer) {
            await(one.ask(Nodes.ADMIT, new Nodes.Newcomer(id, name, address.raft(), null)));
        }
        return address.host() + ":" + address.httpPort();
    }

    private static List<String> incompleteHosts() throws Exception {
        await(one.catalog().current());
        return Stream.of(await(one.ask(Nodes.HOSTS, null)))
                .filter(host -> !List.of("one", "two").contains(host.name()))
                .map(host -> String.join(" ", host.name(), host.state(), host.role(), host.address()))
                .toList();
    }

    private static String refusal(CompletionStage<?> stage) {
        return assertThrows(ExecutionException.class, () -> await(stage))
                .getCause()
                .getMessage();
    }

    @Test
    @Order(2)
    void aRefusedResetLeavesNoSnapshot() throws Exception {
        write(Kind.BOOKINGS.put("busy", new MoveEntry("next", idOf(one), null)));
        String why = refusal(one.ask(Snapshots.RESET, new Snapshots.Reset(false), "vm", "busy"));
        write(Kind.BOOKINGS.delete("busy"));
        assertTrue(why.contains("is being migrated"), why);
        assertTrue(Stream.of(await(one.ask(Snapshots.LIST, null)))
                .noneMatch(snapshot -> snapshot.vm().equals("busy")));
    }

    @Test
    @Order(2)
    void aRefusedMigrationKeepsTheNoteOfHowTheVmArrived() throws Exception {
        await(one.ask(Vms.STOP, null, "vm", "busy"));
        String before = await(one.ask(Upkeep.EXPLAIN, null, "vm", "busy")).where();
        Attempt live = new Attempt(
                "refused",
                "busy",
                idOf(two),
                idOf(one),
                one.catalog().now().placed("busy").epoch());
        String why = refusal(
                one.service().member().leader().decide("migrating", replyTo -> new Move(live, null, null, replyTo)));
        assertTrue(why.contains("only a running VM"), why);
        assertEquals(before, await(one.ask(Upkeep.EXPLAIN, null, "vm", "busy")).where());
    }

    /** Otherwise its VMs could fail over while they still run. These workers have no fence that would clear itself. */
    @Test
    @Order(3)
    void aNodeThatStopsClearsItsFenceWithItsLease() throws Exception {
        String host = idOf(two);
        write(Kind.FENCED.put(host, true));

        EmbeddedNode stopping = two;
        two = null;
        stopping.close();
        eventually("its lease has ended", () -> !one.catalog().now().living().contains(host));
        assertEquals(Optional.of(false), one.catalog().now().find(Kind.FENCED, host));
    }

    private static String idOf(EmbeddedNode node) {
        return node.service().member().identity().hostId();
    }

    private static void write(Op op) throws Exception {
        await(one.catalog().change("preparing", state -> new Change<>(List.of(), List.of(op), null)));
    }

    private static EmbeddedNode start(String name) throws IOException {
        return start(name, directory.resolve(name));
    }

    private static EmbeddedNode start(String name, Path data, String... more) throws IOException {
        Stream<String> flags = Stream.of(
                "--data",
                data.toString(),
                "--name",
                name,
                "--port-base",
                Integer.toString(LocalCluster.freePortBase(1)));
        return EmbeddedNode.start(Stream.concat(flags, Stream.of(more)).toArray(String[]::new));
    }

    private static ObjectNode vm(String name, String args) {
        return JsonNodeFactory.instance
                .objectNode()
                .put("name", name)
                .put("memory", "32MiB")
                .put("host", "one")
                .put("args", args);
    }

    private static List<Heartbeat> beats(String node) {
        return GuestLog.read(directory.resolve(node).resolve("vms/busy/serial.log"))
                .heartbeats();
    }

    private static List<Heartbeat> beatsAfter(String node, int atLeast) throws InterruptedException {
        eventually(() -> assertTrue(beats(node).size() >= atLeast, "heartbeat " + atLeast + " on node " + node));
        return beats(node);
    }

    private static <T> T await(CompletionStage<T> stage) throws Exception {
        return stage.toCompletableFuture().get(LIMIT_S, TimeUnit.SECONDS);
    }
}
