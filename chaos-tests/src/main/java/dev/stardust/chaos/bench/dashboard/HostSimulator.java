package dev.stardust.chaos.bench.dashboard;

import com.sun.net.httpserver.HttpServer;
import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.stardust.chunk.store.TierReads;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.event.EventReader;
import dev.stardust.cluster.event.EventWatch;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.membership.PekkoConfig;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.host.load.LoadHistory;
import dev.stardust.ops.host.load.LoadRecorder;
import dev.stardust.ops.host.tier.TierQueries;
import dev.stardust.ops.node.member.NodeWireTypes;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Encryption;
import dev.stardust.ops.resource.Tiers;
import dev.stardust.scheduler.placement.HostCpus;
import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.state.CpuUseEntry;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.VmEntry;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.SplittableRandom;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.pekko.actor.BootstrapSetup;
import org.apache.pekko.actor.setup.ActorSystemSetup;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * A host without guests or storage. It responds to the requests that the dashboard causes, on its own ports and with a
 * node's transports and message formats. Its event log and the log's actors are the product's.
 */
final class HostSimulator implements AutoCloseable {
    private static final int CPUS = 128;
    private static final int MEMORY_MIB = 512 << 10;

    /** The page size of {@link HostActor}. */
    private static final int VMS_PER_PAGE = 100;

    /** Many simulated hosts share a JVM, so each has few threads and takes no part in Pekko's gossip. */
    private static final Config LIGHT = ConfigFactory.parseString(
            """
            pekko {
              loglevel = ERROR
              actor.provider = remote
              actor.default-dispatcher.fork-join-executor { parallelism-min = 2, parallelism-max = 2 }
              actor.internal-dispatcher.fork-join-executor { parallelism-min = 2, parallelism-max = 2 }
              remote.default-remote-dispatcher.fork-join-executor { parallelism-min = 2, parallelism-max = 2 }
              remote.artery.advanced.inbound-lanes = 1
              # A busy machine may take longer than the default to accept a connection.
              stream.materializer.subscription-timeout.timeout = 60s
              scheduler.tick-duration = 200ms
            }
            """);

    private final String name;
    private final String id;
    private final HostAddress address;
    private final NavigableMap<String, VmView> vms = new ConcurrentSkipListMap<>();
    private final Map<String, CpuUseEntry.Use> cpuUse = new ConcurrentHashMap<>();
    private final EventLog events = EventLog.inMemory();
    private final ActorSystem<Void> actors;
    private final HttpServer api;

    HostSimulator(int number) throws IOException {
        name = "host-%02d".formatted(number);
        id = "%s-%08x".formatted(name, number);
        address = HostAddress.ofPortBase("127.0.0.1", LocalCluster.freePortBase(1));
        api = HttpServer.create(new InetSocketAddress(address.host(), address.httpPort()), 0);
        serveEncryptionStatus();
        Config config = LIGHT.withFallback(PekkoConfig.of(address, List.of()));
        actors = ActorSystem.create(
                guardian(),
                HostAddress.SYSTEM,
                ActorSystemSetup.create(BootstrapSetup.create(config), NodeWireTypes.all()));
    }

    private void serveEncryptionStatus() throws IOException {
        byte[] body = Api.JSON.writeValueAsBytes(
                new Encryption.HostProgress(name, Encryption.OFF, null, null, null, null, null, List.of()));
        api.createContext("/v1" + Encryption.HOST.path(), exchange -> {
            try (exchange) {
                exchange.getResponseHeaders().add("Content-Type", "application/json");
                exchange.sendResponseHeaders(200, body.length);
                exchange.getResponseBody().write(body);
            }
        });
        api.start();
    }

    private Behavior<Void> guardian() {
        return Behaviors.setup(context -> {
            context.spawn(EventReader.create(events), EventReader.NAME);
            context.spawn(EventWatch.create(events), EventWatch.NAME);
            context.spawn(responder(HostActor.Describe.class, this::describe), HostActor.NAME);
            context.spawn(responder(LoadRecorder.Query.class, this::reportLoad), LoadRecorder.NAME);
            context.spawn(responder(TierQueries.Query.class, HostSimulator::reportTiers), TierQueries.NAME);
            return Behaviors.empty();
        });
    }

    /** Ignores messages of other types. */
    private static <M> Behavior<Object> responder(Class<M> type, Consumer<M> respond) {
        return Behaviors.receive(Object.class)
                .onMessage(type, request -> {
                    respond.accept(request);
                    return Behaviors.same();
                })
                .build();
    }

    private void describe(HostActor.Describe request) {
        Map<String, VmView> rest = request.vm().isEmpty()
                ? vms.tailMap(request.after(), false)
                : vms.subMap(request.vm(), true, request.vm(), true);
        List<VmView> page = rest.values().stream().limit(VMS_PER_PAGE).toList();
        request.replyTo().tell(new HostActor.HostReport(id, page, rest.size() > page.size()));
    }

    /** The load varies, so that the page draws the meters again, as it does for real hosts. */
    private void reportLoad(LoadRecorder.Query query) {
        long nowS = Instant.now().getEpochSecond();
        int usual = cpuUse.values().stream().mapToInt(CpuUseEntry.Use::used).sum();
        List<LoadHistory.Point> points = new ArrayList<>();
        for (long step = (nowS - query.seconds()) / LoadHistory.STEP_S + 1; step <= nowS / LoadHistory.STEP_S; step++) {
            int cpu = usual + new SplittableRandom(step + id.hashCode()).nextInt(usual / 5 + 1);
            points.add(new LoadHistory.Point(step * LoadHistory.STEP_S, cpu, 0, MEMORY_MIB / 3, 0));
        }
        query.replyTo().tell(new LoadRecorder.Points(points));
    }

    private static void reportTiers(TierQueries.Query query) {
        List<Long> latency = Collections.nCopies(TierReads.BOUNDS_US.size() + 1, 0L);
        List<Tiers.Tier> tiers = Stream.of("l1", "l2", "peers")
                .map(tier -> new Tiers.Tier(tier, "simulated", 0, 1L << 40, 0, 0, 0, 0, latency, ""))
                .toList();
        query.replyTo().tell(new TierQueries.Response(tiers, null, null, 1L << 40));
    }

    String id() {
        return id;
    }

    HostAddress address() {
        return address;
    }

    HostEntry entry() {
        return new HostEntry(name, address, MEMORY_MIB, CPUS, null, true, HostEntry.LEVEL);
    }

    /** Reports these VMs as running from now on, and returns their entries for the cluster state. */
    List<Op> place(List<VmEntry> entries) {
        SplittableRandom random = new SplittableRandom(id.hashCode());
        List<Op> ops = new ArrayList<>();
        for (VmEntry entry : entries) {
            String vm = entry.spec().name();
            setState(vm, entry.spec().id(), VmState.RUNNING);
            cpuUse.put(vm, new CpuUseEntry.Use(random.nextInt(HostCpus.MILLICORES), 0));
            ops.add(Kind.VMS.put(vm, entry));
            ops.add(Kind.PLACEMENTS.put(vm, new Placement(id, 1)));
        }
        ops.add(Kind.CPU_USE.put(id, new CpuUseEntry(0, cpuUse)));
        return ops;
    }

    List<String> vmNames() {
        return List.copyOf(vms.keySet());
    }

    boolean isRunning(String vm) {
        return vms.get(vm).in(VmState.RUNNING);
    }

    /** Stops a running VM, or starts a stopped one. */
    void toggle(String vm) {
        setState(vm, vms.get(vm).id(), isRunning(vm) ? VmState.STOPPED : VmState.RUNNING);
    }

    private void setState(String vm, String vmId, VmState state) {
        boolean runs = state == VmState.RUNNING;
        vms.put(
                vm,
                new VmView(
                        vm,
                        state.label(),
                        "",
                        1,
                        runs ? System.currentTimeMillis() : 0,
                        runs ? "worker-1" : "",
                        runs ? ProcessHandle.current().pid() : 0,
                        runs ? Hypervisor.KVM.label() : "",
                        runs ? new GuestView(true, "healthy") : GuestView.NONE,
                        null,
                        runs,
                        0,
                        vmId,
                        null,
                        null));
        events.addForVm(vm, vmId, state.label());
    }

    @Override
    public void close() {
        api.stop(0);
        actors.terminate();
    }
}
