package dev.stardust.vm.network.overlay;

import static dev.stardust.vm.spec.network.Subnet.text;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.network.overlay.dns.Zone;
import dev.stardust.vm.network.overlay.proxy.RouteCounts;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.spec.network.EgressRule;
import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.spec.network.Subnet;
import dev.stardust.vm.state.AddressSwap;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ClusterSubnet;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.RouterEntry;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This host's part of the cluster network. It has a router while the cluster has members or an ingress, and
 * does nothing otherwise. Thread-safe; methods block unless they say otherwise.
 */
public final class ClusterNetwork implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterNetwork.class);
    private static final long REPAIR_INTERVAL_MS = 3_000;
    private static final long WAKE_POLL_MS = 50;

    /** A node that is still starting ignores a request to wake, so it is repeated. */
    private static final long WAKE_REPEAT_NS = TimeUnit.MILLISECONDS.toNanos(500);

    /** An unused router is kept for this time, because creating one takes longer than a short-lived VM runs. */
    private static final long LINGER_NS = TimeUnit.SECONDS.toNanos(30);

    private static final Map<String, String> PACKAGES =
            Map.of("ip", "iproute2", "nft", "nftables", "dnsmasq", "dnsmasq-base", "nsenter", "util-linux");

    /**
     * The settings of a host.
     *
     * @param cluster the cluster's id
     * @param port the UDP port of its tunnel
     * @param mtu the largest IP packet that it can send to other hosts
     */
    public record Host(String id, String cluster, String address, int port, int mtu, boolean hasTls) {}

    /** The traffic of a VM that its rules have refused. */
    public record Refused(long packets, long names) {}

    private final Host host;
    private final StateCache stateCache;
    private final Consumer<String> wake;
    private final Reconciler reconciler;
    private final ServiceReporter service;
    private final Lane lane = Background.shared().lane("cluster-network");
    /** A lane of its own, so that a slow update of the router does not delay a wake. */
    private final Lane wakeLane = Background.shared().lane("cluster-network-wake");

    private final AtomicBoolean changed = new AtomicBoolean();
    private final Map<Integer, Long> wokenNs = new ConcurrentHashMap<>();

    // Guarded by this. The VMs that a restarted node has found, until it has a current view of the cluster.
    private final Set<String> running = new HashSet<>();
    private final Map<String, ResolvedSpec> sleeping = new ConcurrentHashMap<>();
    private boolean started;
    private boolean closed;
    private long usedNs = System.nanoTime();
    private Lane.Scheduled wakePoll;

    /** @param wake requests that a sleeping VM wakes; must not block */
    public ClusterNetwork(Host host, StateCache stateCache, CertificateKeys keys, Consumer<String> wake) {
        this.host = host;
        this.stateCache = stateCache;
        this.wake = wake;
        reconciler = new Reconciler(host, stateCache, keys, this::onChange, () -> lane.offer(this::restoreHostRules));
        service = new ServiceReporter(host.id(), stateCache);
    }

    /** Returns why this node cannot host VMs on the cluster network. Runs no program. */
    public static Optional<String> problem() {
        if (!HostSystem.IS_LINUX) {
            return Optional.of("it does not run Linux");
        }
        if (!ProcessUser.isRoot()) {
            return Optional.of("its node does not run as root. Start the node with sudo");
        }
        if (!Files.exists(Path.of("/dev/net/tun"))) {
            return Optional.of("it has no /dev/net/tun. Run 'modprobe tun', and restart the node");
        }
        List<String> missing = PACKAGES.entrySet().stream()
                .filter(tool -> Programs.find(tool.getKey()).isEmpty())
                .map(Map.Entry::getValue)
                .sorted()
                .toList();
        return missing.isEmpty()
                ? Optional.empty()
                : Optional.of("packages are missing. Install " + String.join(", ", missing) + ", and restart the node");
    }

    public ServiceReporter service() {
        return service;
    }

    /** Notes a VM whose guest has outlived the previous node process. Call it before {@link #start}. */
    public synchronized void recover(ResolvedSpec vm, boolean sleeps) {
        running.add(vm.name());
        if (sleeps) {
            sleeping.put(vm.name(), vm);
        }
    }

    /** Takes over the router. The view of the cluster must be current, because an old one would remove working routes. */
    public synchronized void start() {
        if (problem().isPresent()) {
            return;
        }
        started = true;
        if (reconciler.router().names.namespace().exists()) {
            RetryPolicy.IMMEDIATE.await(() -> Links.attempt(this::adoptPorts));
        }
        sleeping.keySet().forEach(this::markHeld);
        stateCache.onChange(this::onChange);
        lane.every(0, REPAIR_INTERVAL_MS, "updating the cluster network", () -> update(true));
    }

    private void adoptPorts() {
        reconciler.router().ports.list().forEach((vm, address) -> {
            if (running.contains(vm)) {
                reconciler.attached.put(vm, address);
            } else {
                reconciler.router().ports.remove(address);
            }
        });
    }

    private void onChange() {
        if (!changed.getAndSet(true)) {
            lane.offer(() -> {
                changed.set(false);
                try {
                    update(false);
                } catch (RuntimeException e) {
                    LOG.debug("cannot update the cluster network, will retry: {}", Causes.text(e));
                }
            });
        }
    }

    private boolean isInUse(ClusterState state) {
        return state.hosts().containsKey(host.id())
                && (!reconciler.attached.isEmpty()
                        || IngressEntry.of(state).isPresent()
                        || state.all(Kind.ADDRESSES).keySet().stream()
                                .anyMatch(vm -> NetworkMember.find(state, vm).isPresent()));
    }

    private synchronized void update(boolean thorough) {
        if (closed) {
            return;
        }
        ClusterState state = stateCache.now();
        service.write();
        if (isInUse(state)) {
            usedNs = System.nanoTime();
            if (thorough) {
                restoreAddresses(state);
            }
            reconciler.reconcile(thorough);
            restoreSleepers(state);
        } else if (thorough && reconciler.problem != null) {
            reconciler.reconcile(true); // The scheduler avoids this host until its entry has no problem.
        } else if (reconciler.applied() != null && System.nanoTime() - usedNs < LINGER_NS) {
            reconciler.reconcile(false);
        } else if (thorough) {
            forgetOldProblem(state);
            removeRouter();
        }
    }

    /** The previous node process may have recorded a problem that this one does not have. */
    private void forgetOldProblem(ClusterState state) {
        if (state.find(Kind.ROUTERS, host.id()).map(RouterEntry::problem).isPresent()) {
            reconciler.reconcile(true);
        }
    }

    private void removeRouter() {
        try {
            if (Router.exists(reconciler.router().names)) {
                reconciler.removeRouter();
            }
        } catch (IOException | NetworkException e) {
            LOG.warn("cannot remove the unused router of the cluster network: {}", e.getMessage());
        }
    }

    private synchronized void restoreHostRules() {
        if (!closed) {
            reconciler.restoreHostRules();
        }
    }

    /** A cluster state that was recovered from a backup adopts newer VMs, but does not know their addresses. */
    private void restoreAddresses(ClusterState state) {
        reconciler.attached.forEach((vm, address) -> {
            boolean isMember = state.find(Kind.VMS, vm)
                    .flatMap(entry -> entry.spec().clusterInterface())
                    .isPresent();
            if (isMember && NetworkMember.find(state, vm).isEmpty()) {
                var unused = claimAddress(vm, address); // The next pass tries again.
            }
        });
    }

    private CompletableFuture<?> claimAddress(String vm, int present) {
        return stateCache
                .change("claiming the address of VM " + vm, state -> NetworkClaims.restore(state, vm, present))
                .thenCompose(written -> stateCache.current())
                .toCompletableFuture();
    }

    private synchronized CompletableFuture<?> claimSlot() {
        return reconciler.publish();
    }

    /** A reboot of the host has removed the ports of its sleeping VMs. */
    private void restoreSleepers(ClusterState state) {
        sleeping.keySet().removeIf(vm -> NetworkMember.find(state, vm)
                .filter(member -> member.host().equals(host.id()))
                .isEmpty());
        for (ResolvedSpec vm : List.copyOf(sleeping.values())) {
            if (reconciler.applied() != null && !isAttached(vm.name()) && Links.attempt(() -> createPort(vm, true))) {
                hold(vm.name());
            }
        }
    }

    /**
     * Connects a VM to the router, unless it is connected.
     *
     * @param tap whether the VM needs a tap; otherwise its runtime takes the veth, which is then gone after each run
     * @throws NetworkException with advice for the user
     */
    public void attach(ResolvedSpec vm, boolean tap) {
        problem().ifPresent(why -> {
            throw cannotJoin(vm, why);
        });
        if (NetworkMember.find(stateCache.now(), vm.name()).isEmpty()) {
            claimAddress(vm.name(), 0).join(); // This also waits for a view that is behind.
        }
        if (!isAttached(vm.name())) {
            NetworkClaims.portClash(stateCache.now(), vm.name()).ifPresent(why -> {
                throw cannotJoin(vm, why);
            });
        }
        if (!reconciler.hasSlot()) {
            claimSlot().join();
        }
        synchronized (this) {
            usedNs = System.nanoTime();
            if (!tap) {
                detach(vm.name());
            }
            reconciler.reconcile(reconciler.problem != null);
            // A guest that wakes or reboots is better off with a part of its network than with none.
            if (reconciler.problem != null && !reconciler.attached.containsKey(vm.name())) {
                throw cannotJoin(vm, reconciler.problem);
            }
            if (!reconciler.attached.containsKey(vm.name())) {
                createPort(vm, tap);
            }
        }
        reconciler.router().services.awaitNameServer();
    }

    private static NetworkException cannotJoin(ResolvedSpec vm, String why) {
        return new NetworkException("cannot connect VM " + vm.name() + " to the cluster network on this host: " + why);
    }

    private void createPort(ResolvedSpec vm, boolean tap) {
        ClusterState state = stateCache.now();
        int address = NetworkMember.find(state, vm.name())
                .orElseThrow(() -> cannotJoin(vm, "the cluster state no longer has it on a network. Deploy it again"))
                .address();
        VmPorts ports = reconciler.router().ports;
        try {
            ports.create(
                    vm.name(),
                    address,
                    AddressSwap.ofVm(state, vm.name()).seenAs(address),
                    ClusterSubnet.of(state).gateway(),
                    vm.networks().get(0).mtu(),
                    tap);
        } catch (NetworkException e) {
            ports.remove(address);
            throw cannotJoin(vm, e.getMessage());
        }
        reconciler.attached.put(vm.name(), address);
        reconciler.handedTo.remove(address);
        reconciler.reconcile(false);
        if (reconciler.applied() == null) {
            throw cannotJoin(vm, reconciler.problem);
        }
    }

    /** Returns whether a VM is connected. Does not block. */
    public boolean isAttached(String vm) {
        return reconciler.attached.containsKey(vm);
    }

    /** Disconnects a VM that has stopped or left. Returns at once if it is not connected. */
    public void detach(String vm) {
        sleeping.remove(vm);
        if (isAttached(vm)) {
            synchronized (this) {
                Integer address = reconciler.attached.remove(vm);
                if (address != null) {
                    reconciler.held.remove(address);
                    reconciler.reconcile(false);
                    reconciler.router().ports.remove(address);
                }
            }
        }
    }

    /** Returns the interface of a connected VM, with its tap or its veth. Does not block. */
    public Optional<GuestNic> nic(String vm, int mtu, boolean tap) {
        return Optional.ofNullable(reconciler.attached.get(vm)).map(address -> {
            ClusterSubnet subnet = ClusterSubnet.of(stateCache.now());
            int seen = AddressSwap.ofVm(stateCache.now(), vm).seenAs(address);
            RouterNames names = reconciler.router().names;
            return new GuestNic(
                    vm,
                    0,
                    tap ? names.tap(address) : names.outerEnd(address),
                    null,
                    null,
                    RouterNames.mac(seen),
                    mtu,
                    text(seen) + "/" + subnet.whole().prefixLength(),
                    text(subnet.gateway()),
                    List.of());
        });
    }

    /** Returns why a port of the VM cannot be published on this host. Does not block. */
    public Optional<String> busyPort(String vm) {
        Map<String, String> busy = reconciler.busyPorts;
        return busy.isEmpty()
                ? Optional.empty()
                : NetworkMember.find(stateCache.now(), vm).stream()
                        .flatMap(member -> member.settings().ports().stream())
                        .map(PublishedPort::key)
                        .filter(busy::containsKey)
                        .findFirst()
                        .map(port -> "cannot publish port " + port + " for VM " + vm + " on its host: " + busy.get(port)
                                + ". Choose another port, or stop the program that uses it");
    }

    /** Returns a known problem with a VM's network, or an empty string. Does not block. */
    public String warning(String vm) {
        if (!isAttached(vm)) {
            return "";
        }
        return Optional.ofNullable(reconciler.problem)
                .map("its host cannot join the cluster network: "::concat)
                .or(() -> busyPort(vm))
                .orElse(reconciler.firewallProblem);
    }

    /** Makes the packets for a VM wait until {@link #release}, and requests a wake when the first one arrives. */
    public synchronized void hold(String vm) {
        markHeld(vm);
        reconciler.reconcile(false);
    }

    private void markHeld(String vm) {
        Optional.ofNullable(reconciler.attached.get(vm)).ifPresent(reconciler.held::add);
        if (wakePoll == null) {
            wakePoll = wakeLane.every(WAKE_POLL_MS, "checking for packets to sleeping VMs", this::wakeOnDemand);
        }
    }

    private void wakeOnDemand() {
        if (reconciler.held.isEmpty()) {
            stopPollIfIdle();
            return;
        }
        Set<Integer> waiting = reconciler.router().ports.waiting();
        wokenNs.entrySet()
                .removeIf(last ->
                        !waiting.contains(last.getKey()) || System.nanoTime() - last.getValue() > WAKE_REPEAT_NS);
        reconciler.attached.forEach((vm, address) -> {
            if (waiting.contains(address)
                    && reconciler.held.contains(address)
                    && wokenNs.putIfAbsent(address, System.nanoTime()) == null) {
                wake.accept(vm);
            }
        });
    }

    private synchronized void stopPollIfIdle() {
        if (reconciler.held.isEmpty() && wakePoll != null) {
            wakePoll.cancel();
            wakePoll = null;
        }
    }

    /** Delivers the packets that have waited for a VM. */
    public synchronized void release(String vm) {
        sleeping.remove(vm);
        Integer address = reconciler.attached.get(vm);
        if (address != null && reconciler.held.remove(address)) {
            reconciler.reconcile(false);
        }
    }

    /** Drops the packets that have waited for a VM which cannot wake. */
    public void dropWaiting(String vm) {
        Optional.ofNullable(reconciler.attached.get(vm)).ifPresent(reconciler.router().ports::dropWaiting);
    }

    /**
     * Sends a migrating VM's packets to its target, where they wait for the guest. Other hosts send them here until the
     * cluster state shows the move.
     *
     * @param target the host's id, or null if the VM stays here after all
     */
    public void handOver(String vm, String target) {
        Integer address = reconciler.attached.get(vm);
        if (address != null) {
            synchronized (this) {
                reconciler.handedTo.compute(address, (key, before) -> target);
                reconciler.reconcile(false);
            }
        }
    }

    /** Returns the addresses that the names in a VM's egress rules have resolved to, for each rule. */
    public List<List<String>> resolved(ResolvedSpec vm) {
        List<List<String>> all = new ArrayList<>();
        Integer address = reconciler.attached.get(vm.name());
        for (EgressRule rule : vm.clusterInterface().orElseThrow().egressRules()) {
            List<String> found = new ArrayList<>();
            if (address != null && rule.name() != null) {
                String set = Zone.resolvedSet(address, all.size());
                JsonNode listed = Links.json(
                        reconciler.router().names.namespace(), "nft", "--json", "list", "set", "ip", "stardust", set);
                listed.findValues("val").forEach(element -> found.add(element.asText()));
            }
            all.add(found);
        }
        return all;
    }

    /** Allows the result of {@link #resolved} on another host, because the guest may have cached those addresses. */
    public void allow(String vm, List<List<String>> resolved) {
        Integer address = reconciler.attached.get(vm);
        for (int rule = 0; address != null && rule < resolved.size(); rule++) {
            List<Integer> addresses =
                    resolved.get(rule).stream().map(Subnet::parseAddress).toList();
            Links.nft(reconciler.router().names.namespace(), Zone.allowing(address, rule, addresses, 0));
        }
    }

    /** Returns how many packets have reached a VM of a clone from outside the cluster network. */
    public long outsidePackets(String vm) {
        Integer address = reconciler.attached.get(vm);
        return address == null ? 0 : reconciler.router().packets(RouterRules.outsideCounter(address));
    }

    /** Returns the requests that this host's proxy has counted for each route. */
    public List<RouteCounts> routeCounts() throws IOException {
        return reconciler.proxy().counts();
    }

    public Refused refused(String vm) {
        Integer address = reconciler.attached.get(vm);
        Router router = reconciler.router();
        return address == null
                ? new Refused(0, 0)
                : new Refused(router.packets(RouterRules.counter(address)), router.services.refusedNames(address));
    }

    /** Sends full-size packets to all other hosts, and returns the problems with their remedies. */
    public List<String> probe() throws IOException {
        RouterPlan plan;
        synchronized (this) {
            plan = reconciler.applied();
        }
        ClusterState state = stateCache.now();
        List<String> problems = new ArrayList<>();
        if (plan != null) {
            if (!reconciler.firewallProblem.isEmpty()) {
                problems.add(state.hostName(host.id()) + ": " + reconciler.firewallProblem);
            }
            problems.addAll(PathProbe.run(plan, reconciler.router().names.namespace(), state));
        } else if (reconciler.problem == null) {
            problems.add("host " + state.hostName(host.id()) + " has not set up its router yet. Try again shortly");
        }
        return problems;
    }

    /** A VM with a route counts even while it is out of service, because the proxy also redirects and answers ACME challenges. */
    static boolean servesClients(ClusterState state) {
        boolean hasIngress = IngressEntry.of(state).isPresent();
        return NetworkMember.all(state).stream()
                .anyMatch(vm -> vm.service() != NetworkMember.Service.OUT
                        || (hasIngress && !vm.settings().http().isEmpty()));
    }

    /** The router stays if it still has work: VMs on this host, or published ports or routes of VMs on other hosts. */
    @Override
    public void close() {
        lane.shutdown();
        wakeLane.shutdown();
        service.close();
        synchronized (this) {
            closed = true;
            reconciler.release();
            ClusterState state = stateCache.now();
            boolean idle = reconciler.attached.isEmpty() && !servesClients(state);
            if (started && (idle || !state.hosts().containsKey(host.id()))) {
                removeRouter();
            }
        }
    }
}
