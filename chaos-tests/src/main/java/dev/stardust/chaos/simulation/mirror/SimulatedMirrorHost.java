package dev.stardust.chaos.simulation.mirror;

import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.storage.mirror.core.CopyDuty;
import dev.stardust.vm.storage.mirror.core.CopyPlan;
import dev.stardust.vm.storage.mirror.core.CopyRecord;
import dev.stardust.vm.storage.mirror.core.MirrorStandby;
import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorMessage.Flush;
import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import dev.stardust.vm.worker.mirror.MirrorMessage.Synced;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/** A host with its copies, its node and its worker. It takes the same steps as a real node's reconciler. */
final class SimulatedMirrorHost {
    private static final long TICK_MS = 200;
    private static final long REQUEST_TIMEOUT_MS = 1_000;

    final String name;
    final StandbyFault fault;
    final List<SimulatedCopy> copies = new ArrayList<>();

    /** Whether a copy of this host was ever wiped or deleted. */
    boolean lostCopy;

    private final MirrorWorld world;
    private MirrorWorld.State view;
    private long downUntilMs;
    private long nextRequestMs;
    private int restarts;
    private SimulatedGuest guest;
    private SimulatedPrimary primary;
    private Pipe standby;

    SimulatedMirrorHost(MirrorWorld world, String name) {
        this.world = world;
        this.name = name;
        fault = new StandbyFault(world.time);
        view = world.state();
        world.time.after(world.time.random.nextInt(100), this::tick);
    }

    boolean isUp() {
        return world.time.nowMs() >= downUntilMs;
    }

    MirrorWorld.State view() {
        return view;
    }

    Optional<SimulatedCopy> find(String id) {
        for (SimulatedCopy copy : copies) {
            if (copy.record.id().equals(id)) {
                return Optional.of(copy);
            }
        }
        return Optional.empty();
    }

    void watch() {
        if (world.reachesLeader(name)) {
            view = world.state();
        }
    }

    /** Keeps the wanted copies, replaces those of dead hosts, and adds one for a stalled standby. */
    CopyPlan plan() {
        Stream<String> others = view.alive().stream()
                .sorted(Comparator.<String, Boolean>comparing(
                                host -> view.entry().copyOn(host).isEmpty())
                        .thenComparing(host -> !view.entry().inSyncHosts().contains(host)));
        List<String> hosts = Stream.concat(Stream.of(view.owner(), view.target(), name), others)
                .filter(Objects::nonNull)
                .distinct()
                .limit(world.wantedCopies + Math.min(1, view.entry().stalled().size()))
                .toList();
        // A real plan also keeps an absent host for a while.
        return new CopyPlan(
                world.time.nowMs() / 10_000 % 2 == 0 && !world.calm
                        ? Stream.concat(
                                        hosts.stream(),
                                        view.entry().copies().stream().map(Copy::host))
                                .distinct()
                                .toList()
                        : hosts,
                view.alive(),
                2);
    }

    private void tick() {
        world.time.after(TICK_MS, this::tick);
        if (!isUp()) {
            return;
        }
        if (world.time.random.nextInt(4) == 0) {
            watch();
        }
        if (!view.owner().equals(name) && world.time.random.nextInt(4) == 0) {
            stopGuest();
        }
        if (primary != null && !primary.isClosed()) {
            primary.tick(view.entry());
        }
        if (primary != null
                && (primary.isClosed() || (!primary.hasGuest && view.owner().equals(name)))) {
            primary.close();
            primary = null;
        }
        if (world.time.nowMs() >= nextRequestMs) {
            reconcile();
        }
    }

    private void reconcile() {
        MirrorEntry entry = view.entry();
        List<CopyRecord> records = copies.stream().map(copy -> copy.record).toList();
        Optional<MirrorEntry> correction = CopyDuty.correction(entry, view.era(), name, records, view.alive());
        if (correction.isPresent()) {
            if (!entry.isCurrent(view.era())) {
                closeSessions();
                copies.forEach(copy -> copy.record = copy.record.promising(MirrorEntry.firstOf(view.era())));
            }
            request(correction.get(), null);
        } else if (entry.isCurrent(view.era())) {
            dispose();
            Optional<Copy> own = entry.copyOn(name);
            if (primary == null && own.flatMap(copy -> find(copy.id())).isPresent() && shouldLead(entry)) {
                request(
                        asInSync(entry, own.get()).ledBy(own.get().id()),
                        own.get().id());
            }
        }
    }

    private boolean shouldLead(MirrorEntry entry) {
        boolean noneAlive = entry.inSyncHosts().stream().noneMatch(view.alive()::contains);
        boolean stale = entry.copyOn(name).orElseThrow().state() == MirrorEntry.State.STALE;
        return entry.shouldLead(name, view.owner(), view.alive())
                || (world.flaw == MirrorFlaw.STALE_PROMOTION
                        && stale
                        && view.owner().equals(name))
                || (world.flaw == MirrorFlaw.NO_WAIT_FOR_OPERATOR && noneAlive);
    }

    /** Only a flaw promotes a copy that is not in sync. */
    private static MirrorEntry asInSync(MirrorEntry entry, Copy own) {
        return own.inSync()
                ? entry
                : entry.with(
                        entry.minCopies(),
                        entry.copies().stream()
                                .map(copy -> copy.equals(own)
                                        ? new Copy(own.id(), own.host(), MirrorEntry.State.IN_SYNC)
                                        : copy)
                                .toList(),
                        null);
    }

    private void request(MirrorEntry next, String leader) {
        nextRequestMs = world.time.nowMs() + REQUEST_TIMEOUT_MS;
        int sentBy = restarts;
        world.change(name, view, next, committed -> {
            if (restarts == sentBy) {
                nextRequestMs = 0;
                view = committed.revision() > view.revision() ? committed : view;
                find(leader)
                        .filter(copy -> copy.record.promised() <= next.generation() && primary == null)
                        .ifPresent(copy -> lead(copy, next, committed.owner().equals(name)));
            }
        });
    }

    private void lead(SimulatedCopy copy, MirrorEntry entry, boolean owns) {
        if (world.flaw != MirrorFlaw.NO_FENCING) {
            closeSessions();
        }
        copy.record = copy.record.leading(entry.generation());
        if (guest != null && (!owns || !guest.copy.equals(copy) || !guest.equals(world.latestGuest))) {
            stopGuest();
        }
        try {
            if (owns && guest == null) {
                guest = new SimulatedGuest(world, copy, entry.generation());
                world.promotions++;
            }
            primary = new SimulatedPrimary(world, this, copy, entry, guest);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Deletes the copies that the leader's current entry does not list. */
    private void dispose() {
        MirrorEntry current = world.state().entry();
        for (SimulatedCopy copy : List.copyOf(copies)) {
            if (!world.reachesLeader(name) || world.state().era() != view.era()) {
                return;
            }
            CopyDuty.Outcome status = CopyDuty.status(Optional.of(current), view.era(), copy.record);
            if (status != CopyDuty.Outcome.KEEP) {
                release(copy);
                copies.remove(copy);
                lostCopy = true;
                if (status == CopyDuty.Outcome.DELETE || world.flaw == MirrorFlaw.DISCARDED_FORK) {
                    world.deleted(copy);
                }
            }
        }
    }

    private void release(SimulatedCopy copy) {
        if (guest != null && guest.copy.equals(copy)) {
            stopGuest();
        }
        closeSessions();
    }

    void accept(Pipe pipe) {
        pipe.onMessage = first -> {
            if (!isUp() || !greet(pipe, (Hello) first)) {
                pipe.close();
            }
        };
    }

    private boolean greet(Pipe pipe, Hello hello) {
        SimulatedCopy copy = find(hello.copy()).orElse(null);
        if (copy == null
                && CopyDuty.mayCreate(view.entry(), hello)
                && MirrorEntry.eraOf(hello.generation()) == view.era()) {
            SimulatedCopy created = new SimulatedCopy(CopyRecord.blank(hello), world.time.random, world.flaw);
            copies.add(created);
            world.time.after(world.time.random.nextInt(1_500), () -> created.hasOrigin = true);
            copy = created;
        }
        if (copy == null
                || (!copy.hasOrigin && world.flaw != MirrorFlaw.MISSING_ORIGIN)
                || (guest != null && guest.copy.equals(copy))) {
            return false;
        }
        CopyRecord record = copy.record;
        CopyRecord checked = world.flaw == MirrorFlaw.FORGOTTEN_PROMISE
                ? new CopyRecord(record.id(), record.mirror(), 0, record.inSyncAt(), record.content())
                : record;
        if (checked.refusal(hello).isPresent()) {
            return false;
        }
        closeSessions();
        follow(pipe, hello, copy);
        return true;
    }

    private void follow(Pipe pipe, Hello hello, SimulatedCopy copy) {
        standby = pipe;
        try {
            MirrorStandby core = new MirrorStandby(hello, copy.record, copy, next -> copy.record = next, pipe::send);
            pipe.onMessage = message -> apply(core, pipe, copy, message);
            fault.attach(pipe);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void apply(MirrorStandby core, Pipe pipe, SimulatedCopy copy, MirrorMessage message) {
        try {
            if (world.flaw == MirrorFlaw.NO_STANDBY_SYNC
                    && message instanceof Flush flush
                    && flush.generation() == copy.record.inSyncAt()
                    && flush.generation() > 0) {
                pipe.send(new Synced(flush.id(), flush.generation()));
            } else {
                core.apply(message);
            }
        } catch (IOException e) {
            pipe.close();
        }
    }

    private void closeSessions() {
        if (primary != null) {
            primary.close();
            primary = null;
        }
        if (standby != null) {
            standby.close();
            standby = null;
        }
    }

    boolean hasGuest() {
        return guest != null;
    }

    boolean isSettled() {
        return primary != null && primary.hasGuest && primary.isSettled();
    }

    /** Kills the worker, which leaves its writes in the host's cache. */
    void stopGuest() {
        if (guest != null) {
            guest.stopped = true;
            guest = null;
            if (primary != null && primary.hasGuest) {
                closeSessions();
            }
        }
    }

    /** Kills the node. The worker keeps running. */
    void crashNode() {
        closeSessions();
        restarts++;
        downUntilMs = Math.max(downUntilMs, world.time.nowMs() + world.time.random.nextInt(2_000));
        view = world.state();
    }

    void losePower(long forMs) {
        // The other end of a connection learns of the loss when this host is back.
        Pipe open = standby;
        standby = null;
        if (open != null) {
            open.onMessage = message -> {};
            world.time.after(forMs, open::close);
        }
        if (primary != null) {
            primary.losePower();
        }
        stopGuest();
        crashNode();
        copies.forEach(SimulatedCopy::losePower);
        downUntilMs = world.time.nowMs() + forMs;
    }

    void wipe() {
        losePower(world.time.random.nextInt(5_000));
        copies.clear();
        lostCopy = true;
    }
}
