package dev.stardust.chaos.simulation;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.LeaseExpirerCore;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.LeaseKeeperCore;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.hypervisor.libc.DeadManTimer;
import dev.stardust.ops.node.member.NodeRuntime;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.placement.FenceCore;
import dev.stardust.scheduler.placement.GuardPlan;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ReplicaEntry;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * A simulated host. It drives the real state machines for leases, fencing, VM guards and failover, with simulated I/O
 * in place of a node's.
 */
final class SimulatedHost {
    private static final long TICK_NS = 400 * World.MS;
    private static final long PATIENCE_NS = 20_000 * World.MS;
    private static final int MEMORY_MIB = 1_024;

    final String id;

    /** The guests by name. They share one worker, and therefore one fencing timer. */
    final Map<String, Guest> guests = new TreeMap<>();

    /** Write batches that are on the host's disk, and batches that are only in its memory. */
    final Set<String> synced = new HashSet<>();

    private final Set<String> unsynced = new HashSet<>();
    private final World world;
    private final double clockRate;

    /** The epoch of each VM in the host's local records. */
    private final Map<String, Long> records = new TreeMap<>();

    /** The deadline of each pending request, by name. */
    private final Map<String, Long> waits = new HashMap<>();

    private final List<Runnable> missed = new ArrayList<>();
    private LeaseKeeperCore lease;
    private LeaseExpirerCore expirer;
    private FenceCore fence;
    private boolean leased;
    private KvState seen;
    private ClusterState clusterState;
    private OptionalLong term = OptionalLong.empty();
    private long timerNs = DeadManTimer.NEVER;
    private int life;
    private boolean powered = true;
    private boolean nodeRuns;
    private boolean frozen;
    private boolean cutOff;
    private boolean deaf;
    private boolean gone;

    /** A simulated guest that increments a counter and flushes each value to its volume. */
    static final class Guest {
        final long epoch;
        long count;

        Guest(long epoch, long count) {
            this.epoch = epoch;
            this.count = count;
        }
    }

    SimulatedHost(World world, String id) {
        this.world = world;
        this.id = id;
        clockRate = 0.98 + 0.04 * world.random.nextDouble();
        world.every(TICK_NS + world.random.nextLong(World.MS), this::tick);
    }

    private long clockNs() {
        return (long) (world.nowNs() * clockRate) + TICK_NS;
    }

    boolean canSend() {
        return nodeRuns && !frozen && !cutOff;
    }

    boolean canReceive() {
        return nodeRuns && !cutOff && !deaf;
    }

    /** Whether the guests are running now. The kernel's fencing timer fires even if the node is dead. */
    boolean runsGuests() {
        if (timerNs != DeadManTimer.NEVER && clockNs() >= timerNs) {
            guests.clear();
        }
        return !guests.isEmpty();
    }

    /** Wraps a callback so that it is dropped if the node has exited since, and delayed while the node is frozen. */
    <T> Consumer<T> whileNodeLives(Consumer<T> hearing) {
        int asked = life;
        return answer -> {
            if (asked == life && frozen) {
                missed.add(() -> hearing.accept(answer));
            } else if (asked == life) {
                hearing.accept(answer);
            }
        };
    }

    void leads(long newTerm) {
        term = OptionalLong.of(newTerm);
    }

    /** A restarted node has no term. */
    boolean hasTerm() {
        return term.isPresent();
    }

    void freeze() {
        frozen = true;
    }

    void cut(boolean oneWay) {
        deaf = oneWay;
        cutOff = !oneWay;
    }

    void killNode() {
        nodeRuns = false;
        life++;
        missed.clear();
        term = OptionalLong.empty();
    }

    void losePower() {
        killNode();
        powered = false;
        guests.clear();
        unsynced.clear();
    }

    /** Shuts the host down permanently. */
    void destroy() {
        losePower();
        gone = true;
    }

    /** Gives up a VM that has migrated to another host. */
    void release(String vm) {
        guests.remove(vm);
        records.remove(vm);
    }

    boolean isGone() {
        return gone;
    }

    /** A generation number that changes whenever the node exits. */
    int generation() {
        return life;
    }

    /** Whether the node is running and has joined the cluster. */
    boolean works() {
        return nodeRuns && !frozen && lease != null;
    }

    /** The host's latest view of the cluster state. */
    KvState seen() {
        return seen;
    }

    ClusterState clusterState() {
        return clusterState;
    }

    /** The operation that registers this host in the cluster state. */
    Op entry() {
        return Kind.HOSTS.put(
                id,
                new HostEntry(
                        id, HostAddress.ofPortBase("127.0.0.1", 7700), MEMORY_MIB, 1, null, false, HostEntry.LEVEL));
    }

    /** Removes all faults, and restarts the node if it has exited. */
    void heal() {
        if (gone) {
            return;
        }
        powered = true;
        frozen = false;
        cutOff = false;
        deaf = false;
        List.copyOf(missed).forEach(Runnable::run);
        missed.clear();
        if (!nodeRuns) {
            nodeRuns = true;
            lease = null;
            waits.clear();
        }
    }

    /** Marks a request as pending. Returns false if the same request is already pending. */
    private boolean tryStartRequest(String what) {
        if (waits.getOrDefault(what, 0L) > world.nowNs()) {
            return false;
        }
        waits.put(what, world.nowNs() + PATIENCE_NS);
        return true;
    }

    private void tick() {
        runsGuests();
        if (!nodeRuns || frozen) {
            return;
        }
        if (lease == null) {
            enter();
            return;
        }
        if (world.isReachedBy(this) && !deaf && world.random.nextInt(4) > 0) {
            seen = world.now();
            clusterState = world.clusterState();
        }
        keep(lease.tick(clockNs()));
        lead();
        arm();
        guard();
        if (world.guestsWrite) {
            List.copyOf(guests.keySet()).forEach(this::write);
        }
        if (world.random.nextInt(20) == 0) {
            synced.addAll(unsynced);
        }
    }

    private void enter() {
        String boot = world.id();
        String name = LeaseKeeper.leaseOf(id);
        List<Op> ops = List.of(
                Kind.FENCED.put(id, false),
                new Op.LeaseRenew(name, NodeRuntime.LEASE_TTL_MS),
                new Op.Put(LeaseKeeper.aliveKey(id), boot, name));
        if (tryStartRequest("enter")) {
            world.send(
                    this,
                    new Change<>(List.of(world.clusterState().unchanged(Kind.FENCED, id)), ops, null),
                    applied -> {
                        waits.remove("enter");
                        if (applied && lease == null) {
                            lease = new LeaseKeeperCore(
                                    name, LeaseKeeper.aliveKey(id), boot, NodeRuntime.LEASE_TTL_MS, world::id);
                            expirer = new LeaseExpirerCore(
                                    world.bug == Bug.EARLY_START
                                            ? -NodeRuntime.LEASE_TTL_MS / 2
                                            : NodeRuntime.LEASE_MARGIN_MS,
                                    2_000,
                                    world::id);
                            fence = new FenceCore();
                            leased = false;
                            seen = world.now();
                            clusterState = world.clusterState();
                        }
                    });
        }
    }

    private void keep(List<LeaseKeeperCore.Effect> effects) {
        for (LeaseKeeperCore.Effect effect : effects) {
            if (effect instanceof LeaseKeeperCore.Effect.Send send) {
                world.ask(
                        this, () -> world.apply(send.txn()), applied -> keep(lease.answered(send.attempt(), applied)));
            } else if (effect instanceof LeaseKeeperCore.Effect.Confirmed confirmed) {
                leased = true;
                fence.confirmed(confirmed.untilNs());
                setTimer();
            }
        }
    }

    private void setTimer() {
        runsGuests();
        timerNs = world.bug == Bug.NO_FENCE ? DeadManTimer.NEVER : fence.deadlineNs();
    }

    private void lead() {
        for (Txn end : expirer.tick(clockNs(), term, seen.leaseViews())) {
            world.ask(this, () -> world.apply(end), applied -> {});
        }
        if (term.isPresent()
                && clusterState.living().size() < clusterState.hosts().size()) {
            Change<?> change =
                    FailoverPlan.change(clusterState, FailoverPlan.of(clusterState, Instant.EPOCH), term.getAsLong());
            // One at a time, as in the scheduler's queue, so that each failover sees the capacity that the previous one
            // used.
            if (!change.then().isEmpty() && tryStartRequest("failover")) {
                world.ask(
                        this,
                        world::clusterState,
                        now -> world.send(
                                this,
                                FailoverPlan.change(now, FailoverPlan.of(now, Instant.EPOCH), term.orElse(0)),
                                applied -> waits.remove("failover")));
            }
        }
    }

    private void arm() {
        if (leased && !clusterState.find(Kind.FENCED, id).orElse(false) && tryStartRequest("fence")) {
            fence.next(true, clockNs())
                    .ifPresentOrElse(
                            on -> {
                                setTimer();
                                world.send(this, FenceCore.change(clusterState, id, on), applied -> {
                                    waits.remove("fence");
                                    if (applied) {
                                        fence.written(on);
                                    }
                                });
                            },
                            () -> waits.remove("fence"));
        }
    }

    private void guard() {
        GuardPlan.due(clusterState, id, records.keySet())
                .forEach(vm -> records.put(vm, clusterState.placed(vm).epoch()));
        Map<String, VmView> views = new TreeMap<>();
        records.forEach((vm, epoch) -> views.put(
                vm,
                guests.containsKey(vm)
                        ? new VmView(vm, VmState.RUNNING.label(), "", epoch, 0, "w-f-0", 0, "", null, null, true, 0)
                        : new VmView(vm, VmState.FAILED.label(), "", epoch, 0, "", 0, "", null, null, true, 0)));
        Change<Void> guards = GuardPlan.guards(clusterState, id, views);
        if (!guards.then().isEmpty()) {
            world.send(this, guards, applied -> {});
        }
        for (VmView view : views.values()) {
            if (GuardPlan.isStray(clusterState, id, view)) {
                evict(view);
            } else if (!guests.containsKey(view.name()) && clusterState.isAt(view.name(), id, view.epoch())) {
                start(view.name(), view.epoch());
            }
        }
        clusterState.all(Kind.STALE_DISKS).keySet().stream()
                .filter(key -> key.startsWith(id + "/") && !records.containsKey(key.substring(id.length() + 1)))
                .forEach(key -> world.send(
                        this,
                        new Change<>(
                                List.of(clusterState.unchanged(Kind.STALE_DISKS, key)),
                                List.of(Kind.STALE_DISKS.delete(key)),
                                null),
                        applied -> {}));
    }

    private void evict(VmView view) {
        world.ask(this, world::clusterState, now -> {
            if (GuardPlan.isStray(now, id, view) && records.remove(view.name(), view.epoch())) {
                guests.remove(view.name());
            }
        });
    }

    /**
     * Arms the worker's timer, then asks the leader for permission. If the timer fires in between, the VM does not
     * start.
     */
    private void start(String vm, long epoch) {
        if (!leased || !fence.allows(clockNs()) || !tryStartRequest("start " + vm)) {
            return;
        }
        setTimer();
        long armedNs = timerNs;
        Consumer<ClusterState> permitted = now -> {
            waits.remove("start " + vm);
            boolean lives = world.bug == Bug.NO_PERMIT || armedNs == DeadManTimer.NEVER || clockNs() < armedNs;
            if (lives && now.isAt(vm, id, epoch) && Long.valueOf(epoch).equals(records.get(vm))) {
                guests.putIfAbsent(vm, new Guest(epoch, world.invariants.recovered(vm, now)));
            }
        };
        if (world.bug == Bug.NO_PERMIT) {
            permitted.accept(clusterState);
        } else {
            world.ask(this, world::clusterState, permitted);
        }
    }

    /** Writes a batch to this host's disk and to another host's, then records its name in the cluster state. */
    private void write(String vm) {
        Guest guest = guests.get(vm);
        SimulatedHost other = world.hosts.get(world.random.nextInt(world.hosts.size()));
        if (other == this
                || !other.canSend()
                || !canSend()
                || !clusterState.isAt(vm, id, guest.epoch)
                || !tryStartRequest("write " + vm)) {
            return;
        }
        long count = ++guest.count;
        String batch = vm + "/" + guest.epoch + "/" + count;
        Stream.of(this, other).forEach(host -> (world.bug == Bug.LOST_FSYNC ? host.unsynced : host.synced).add(batch));
        // Stands for the VM's mirror, which has its own simulation: a write counts only while the VM has this
        // placement.
        Change<Void> change = new Change<>(
                List.of(clusterState.unchanged(Kind.PLACEMENTS, vm), clusterState.unchanged(Kind.REPLICAS, vm)),
                List.of(Kind.REPLICAS.put(vm, ReplicaEntry.of(id, batch))),
                null);
        world.send(
                this,
                world.bug == Bug.NO_EPOCH_CHECK ? new Change<>(List.of(), change.then(), null) : change,
                applied -> {
                    waits.remove("write " + vm);
                    if (applied) {
                        world.invariants.acknowledged(vm, count);
                    }
                });
    }

    /** Whether the batch can be read from this host, now or after it recovers. */
    boolean has(String batch) {
        return synced.contains(batch) || (powered && unsynced.contains(batch));
    }
}
