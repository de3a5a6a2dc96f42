package dev.stardust.vm.actor;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.agent.AgentException;
import dev.stardust.vm.agent.Execution;
import dev.stardust.vm.agent.GuestAgent;
import dev.stardust.vm.agent.GuestCommand;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.folder.HostFolders;
import dev.stardust.vm.spec.FolderMount;
import dev.stardust.vm.spec.GuestSetup;
import dev.stardust.vm.spec.HealthCheck;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.Workload;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The agents in the guests of this host: a connection to each, kept as long as its VM runs. A thin shell around {@link GuestCare}: all it
 * keeps belongs to one thread, and no call waits.
 */
final class GuestAgents {
    private static final Logger LOG = LoggerFactory.getLogger(GuestAgents.class);

    /** Until somebody who looks on says how large it is. */
    private static final GuestCommand.TerminalSize TERMINAL = new GuestCommand.TerminalSize(80, 24);

    private static final int SEED_BYTES = 64;
    private static final int IDENTITY_DIGITS = 32;

    /** Gets what happens to guests. Called on the thread of this; must not wait. */
    interface Listener {
        /** It looks like that now. */
        void guestIs(String vm, GuestView view);

        /** The command that it is there for is over, or could not be started. */
        void commandEnded(String vm, String reason, int code);
    }

    private static final class Guest {
        private final String vm;
        private final ResolvedSpec spec;
        private final GuestNetwork network;
        private final GuestCare care;
        private GuestAgent agent;
        private long connection;
        private boolean workloadKnown;
        private CommandException notStarted;
        private Execution check;
        private long wakeAtMs = Long.MAX_VALUE;

        Guest(String vm, ResolvedSpec spec, GuestNetwork network) {
            Workload workload = spec.workload();
            this.vm = vm;
            this.spec = spec;
            this.network = network;
            this.care = new GuestCare(
                    spec.base() != null,
                    spec.extras().mounts() || asksAgent(workload),
                    workload != null && !workload.command().isEmpty(),
                    workload == null ? null : workload.health());
        }
    }

    private static boolean asksAgent(Workload workload) {
        return workload != null && workload.guest().asksAgent();
    }

    /** Somebody who needs an agent. */
    private record Waiter(boolean workload, CompletableFuture<GuestAgent> agent) {}

    private final Path vmsDir;
    private final SavedBoots boots;
    private final Executor loop;
    private final Executor threads;
    private final LongSupplier clockMs;

    // Of the loop alone.
    private final Map<String, Guest> guests = new HashMap<>();
    private final Map<String, List<Waiter>> waiters = new HashMap<>();
    private Listener listener = new Listener() {
        @Override
        public void guestIs(String vm, GuestView view) {
            LOG.debug("nobody is told that the guest of {} is {}", vm, view);
        }

        @Override
        public void commandEnded(String vm, String reason, int code) {
            LOG.debug("nobody is told of {}: {}", vm, reason);
        }
    };

    /**
     * None yet.
     *
     * @param boots hears when an agent answers for the first time
     * @param loop the one thread that all here runs on
     * @param threads where files and sockets may be waited for
     * @param clockMs a clock that never goes back
     */
    GuestAgents(Path vmsDir, SavedBoots boots, Executor loop, Executor threads, LongSupplier clockMs) {
        this.vmsDir = vmsDir;
        this.boots = boots;
        this.loop = loop;
        this.threads = threads;
        this.clockMs = clockMs;
    }

    /** From now on that one is told. */
    void tell(Listener told) {
        loop.execute(() -> listener = told);
    }

    /**
     * A VM runs here; to be called as often as one likes, the listener learns what is known of it.
     *
     * @param network what the host made for it
     */
    void runs(String vm, ResolvedSpec spec, GuestNetwork network) {
        loop.execute(() -> {
            Guest known = guests.get(vm);
            if (known != null) {
                listener.guestIs(vm, known.care.view());
                return;
            }
            Guest guest = new Guest(vm, spec, network);
            guests.put(vm, guest);
            perform(guest, guest.care.begin());
        });
    }

    /**
     * A VM does not run here, or no more.
     *
     * @param why what is told to those who wait for its agent
     */
    void ends(String vm, String why) {
        loop.execute(() -> {
            Guest guest = guests.remove(vm);
            if (guest != null && guest.agent != null) {
                guest.agent.close();
            }
            fail(vm, true, new IOException(why));
            fail(vm, false, new IOException(why));
        });
    }

    /**
     * The agent of a VM that runs here or is about to, as soon as it answers.
     *
     * @param workload whether only once the command runs that the VM is there for
     * @param limitMs how long to wait
     */
    CompletionStage<GuestAgent> agent(String vm, boolean workload, long limitMs) {
        CompletableFuture<GuestAgent> agent = new CompletableFuture<>();
        loop.execute(() -> {
            waiters.computeIfAbsent(vm, name -> new ArrayList<>()).add(new Waiter(workload, agent));
            Guest guest = guests.get(vm);
            if (guest != null && workload && guest.notStarted != null) {
                fail(vm, true, guest.notStarted);
            } else if (guest != null) {
                serve(guest);
            }
            later(limitMs, () -> {
                waiters.computeIfPresent(vm, (name, all) -> {
                    all.removeIf(waiter -> waiter.agent() == agent);
                    return all.isEmpty() ? null : all;
                });
                agent.completeExceptionally(new IOException("the agent in the guest of VM " + vm
                        + " does not answer: 'stardust logs " + vm + "' shows how far it came"));
            });
        });
        return agent;
    }

    /**
     * Asks a guest to shut down; completes when it has begun to, fails when no agent answers there.
     *
     * @param patienceS how long its command may take to end, or null for what its VM says
     */
    CompletionStage<Void> shutDown(String vm, Integer patienceS) {
        CompletableFuture<GuestSetup> setup = new CompletableFuture<>();
        loop.execute(() -> {
            Guest guest = guests.get(vm);
            Workload workload = guest == null ? null : guest.spec.workload();
            setup.complete(workload == null ? GuestSetup.NONE : workload.guest());
        });
        return connected(vm)
                .thenCombine(
                        setup,
                        (agent, guest) ->
                                agent.shutDown(patienceS == null ? guest.patienceS() : patienceS, guest.signal()))
                .thenCompose(asked -> asked);
    }

    /** What the agent in a guest measures, by name with the unit last; fails when none answers there. */
    CompletionStage<SortedMap<String, Long>> metrics(String vm) {
        return connected(vm).thenCompose(GuestAgent::metrics);
    }

    private CompletionStage<GuestAgent> connected(String vm) {
        CompletableFuture<GuestAgent> agent = new CompletableFuture<>();
        loop.execute(() -> {
            Guest guest = guests.get(vm);
            if (guest == null || guest.agent == null) {
                agent.completeExceptionally(new IOException("no agent answers in the guest of VM " + vm));
            } else {
                agent.complete(guest.agent);
            }
        });
        return agent;
    }

    private void perform(Guest guest, List<GuestCare.Step> steps) {
        for (GuestCare.Step step : steps) {
            if (step instanceof GuestCare.Do what) {
                perform(guest, what);
            } else if (step instanceof GuestCare.Tell tell) {
                listener.guestIs(guest.vm, tell.view());
            } else if (step instanceof GuestCare.End end) {
                ended(guest, end);
            }
        }
        serve(guest);
        wakeLater(guest);
    }

    private void perform(Guest guest, GuestCare.Do what) {
        switch (what) {
            case CONNECT -> connect(guest);
            case CLOSE -> guest.agent.close();
            case KEEP_BOOT -> then(guest, boots.ready(guest.vm), (done, failure) -> guest.care.goesOn(now()));
            case IDENTIFY -> identify(guest);
            case SET_TIME -> setTime(guest);
            case PREPARE -> then(guest, prepare(guest), (done, failure) -> prepared(guest, failure));
            case ASK_WORKLOAD ->
                then(
                        guest,
                        guest.agent.workloadStatus(),
                        (status, failure) ->
                                failure == null ? guest.care.workloadIs(status, now()) : misunderstood(guest, failure));
            case START_WORKLOAD -> then(guest, startWorkload(guest), (done, failure) -> started(guest, failure));
            case FOLLOW -> follow(guest);
            case PING ->
                then(
                        guest,
                        guest.agent.ping(),
                        (done, failure) -> failure == null ? guest.care.pong(now()) : List.of());
            case CHECK_HEALTH -> check(guest);
            case STOP_CHECK -> stopCheck(guest);
        }
    }

    /** What comes of it is an event, unless the connection is another by then. */
    private <T> void then(Guest guest, CompletionStage<T> stage, BiFunction<T, Throwable, List<GuestCare.Step>> event) {
        long connection = guest.connection;
        stage.whenComplete((value, failure) -> loop.execute(() -> {
            if (guests.get(guest.vm) == guest && guest.connection == connection) {
                perform(guest, event.apply(value, failure));
            }
        }));
    }

    private void connect(Guest guest) {
        Path folder = vmsDir.resolve(guest.vm);
        guest.connection++;
        // QEMU has a port for every guest.
        boolean deaf = guest.spec.hypervisor() == Hypervisor.QEMU && guest.spec.isTestGuest();
        if (deaf || (guest.spec.linux() == null && !AgentSocket.isIn(folder))) {
            perform(guest, guest.care.absent());
            return;
        }
        CompletionStage<GuestAgent> connected = AgentSocket.connect(folder, guest.vm, threads);
        connected.thenAccept(agent -> loop.execute(() -> {
            if (guests.get(guest.vm) != guest) {
                agent.close();
            }
        }));
        then(guest, connected, (agent, failure) -> failure == null ? up(guest, agent) : down(guest, failure));
    }

    private List<GuestCare.Step> up(Guest guest, GuestAgent agent) {
        LOG.info("the agent in the guest of {} answers", guest.vm);
        guest.agent = agent;
        then(guest, agent.ended(), (done, failure) -> lost(guest));
        return guest.care.connected(now());
    }

    private List<GuestCare.Step> down(Guest guest, Throwable failure) {
        LOG.debug("the agent in the guest of {} does not answer", guest.vm, failure);
        return guest.care.notConnected(now());
    }

    private List<GuestCare.Step> lost(Guest guest) {
        LOG.info("the agent in the guest of {} is gone", guest.vm);
        guest.agent = null;
        guest.check = null;
        guest.workloadKnown = false;
        return guest.care.lost(now());
    }

    private static List<GuestCare.Step> misunderstood(Guest guest, Throwable failure) {
        LOG.warn("the agent in the guest of {}: {}", guest.vm, Causes.text(failure));
        return guest.care.misunderstood();
    }

    /** Always the same for the same VM, so that a guest which has moved keeps what it is. One that went back stays who it was. */
    private static void identify(Guest guest) {
        byte[] who = (guest.spec.memory() + "/" + guest.vm).getBytes(StandardCharsets.UTF_8);
        byte[] seed = new byte[SEED_BYTES];
        new SecureRandom().nextBytes(seed);
        String id = guest.spec.id() != null
                ? guest.spec.id()
                : Blake3.hash(who).hex().substring(0, IDENTITY_DIGITS);
        CompletionStage<Void> told = guest.spec.itself() == null
                ? guest.agent.newIdentity(id, guest.spec.hostName(), seed)
                : guest.agent.stir(seed);
        GuestNetwork network = guest.network;
        if (guest.spec.itself() == null && !network.macs().isEmpty()) {
            if (!network.userMacs().isEmpty()) {
                told = told.thenCombine(guest.agent.setMacs(network.userMacs()), (done, renewed) -> null);
            }
            if (network.address() != null) {
                told = told.thenCombine(
                        guest.agent.newNetwork(network.macs(), network.address()), (done, renewed) -> null);
            }
        }
        told.whenComplete((done, failure) -> {
            if (failure != null) {
                LOG.warn("{} is a clone and cannot be told: {}", guest.vm, Causes.text(failure));
            }
        });
    }

    /** A guest that was saved, moved or without power has a clock that stands behind. */
    private static void setTime(Guest guest) {
        guest.agent.setTime(Instant.now()).whenComplete((done, failure) -> {
            if (failure != null) {
                LOG.info("the clock of {} cannot be set: {}", guest.vm, Causes.text(failure));
            }
        });
    }

    /** Something that the guest is to have at a path. */
    private record Mount(String path, String what, Supplier<CompletionStage<Void>> work) {
        CompletionStage<Void> make() {
            String failed = what + " cannot be mounted at " + path;
            return work.get()
                    .exceptionallyCompose(failure -> CompletableFuture.failedFuture(
                            Causes.of(failure) instanceof AgentException e ? e.about(failed) : failure));
        }
    }

    /** The volumes one after the other, those first that others lie in; then the rest. */
    private static CompletionStage<Void> prepare(Guest guest) {
        GuestAgent agent = guest.agent;
        List<Mount> mounts = new ArrayList<>();
        for (VolumeMount volume : guest.spec.extras().volumes()) {
            mounts.add(new Mount(
                    volume.path(),
                    "volume " + volume.name(),
                    () -> agent.mountVolume(volume.serial(), volume.path(), volume.readOnly())));
        }
        List<FolderMount> folders = guest.spec.extras().folders();
        for (int i = 0; i < folders.size(); i++) {
            FolderMount folder = folders.get(i);
            String tag = HostFolders.tag(i);
            mounts.add(new Mount(
                    folder.path(),
                    "folder " + folder.folder(),
                    () -> agent.mountFolder(tag, folder.path(), folder.readOnly())));
        }
        mounts.sort(Comparator.comparing(Mount::path));
        CompletionStage<Void> mounted = CompletableFuture.completedFuture(null);
        for (Mount mount : mounts) {
            mounted = mounted.thenCompose(before -> mount.make());
        }
        Workload workload = guest.spec.workload();
        return asksAgent(workload)
                ? mounted.thenCompose(done -> agent.setUp(workload.guest(), workload.folder()))
                : mounted;
    }

    private List<GuestCare.Step> prepared(Guest guest, Throwable failure) {
        if (failure == null) {
            return guest.care.prepared(now());
        }
        // Where the connection was lost the next one does it.
        then(
                guest,
                guest.agent.ping(),
                (done, lost) ->
                        lost == null ? guest.care.notPrepared(Causes.text(failure), errno(failure)) : List.of());
        return List.of();
    }

    private static int errno(Throwable failure) {
        return Causes.of(failure) instanceof AgentException e ? e.errno() : 0;
    }

    private CompletionStage<Void> startWorkload(Guest guest) {
        Workload workload = guest.spec.workload();
        GuestAgent agent = guest.agent;
        return CompletableFuture.supplyAsync(() -> SecretFiles.read(workload), threads)
                .thenCompose(secrets -> agent.startWorkload(
                        new GuestCommand(
                                workload.command(),
                                workload.variables(),
                                workload.folder(),
                                workload.user(),
                                workload.terminal() ? TERMINAL : null,
                                workload.input()),
                        secrets))
                .thenAccept(pid -> LOG.info("the command of {} runs as {}", guest.vm, pid));
    }

    private List<GuestCare.Step> started(Guest guest, Throwable failure) {
        if (failure == null) {
            return guest.care.workloadRuns(now());
        }
        int errno = errno(failure);
        // Whether it was started when the connection was lost is asked by the next one.
        then(
                guest,
                guest.agent.ping(),
                (done, lost) ->
                        lost == null ? guest.care.workloadNotStarted(Causes.text(failure), errno, now()) : List.of());
        return List.of();
    }

    private void follow(Guest guest) {
        guest.workloadKnown = true;
        IgnoredOutput drain = new IgnoredOutput();
        CompletionStage<Execution> attached = guest.agent.attach(drain);
        then(guest, attached, (execution, failure) -> {
            if (failure != null) {
                return misunderstood(guest, failure);
            }
            drain.of(execution);
            // A connection that is lost is told by itself.
            then(guest, execution.exit(), (status, lost) -> lost == null ? guest.care.exited(status) : List.of());
            return List.of();
        });
    }

    private void check(Guest guest) {
        IgnoredOutput drain = new IgnoredOutput();
        then(guest, guest.agent.start(healthCommand(guest.spec.workload()), drain), (execution, failure) -> {
            if (failure != null) {
                return guest.care.checked(false, now());
            }
            guest.check = drain.of(execution);
            then(
                    guest,
                    execution.exit(),
                    (status, lost) -> guest.check == execution
                            ? guest.care.checked(lost == null && status.code() == 0, now())
                            : List.of());
            return List.of();
        });
    }

    /** A check runs like the workload. The built-in probes run as root, because another user may not start the agent. */
    static GuestCommand healthCommand(Workload workload) {
        List<String> command = workload.health().command();
        return command.get(0).equals(HealthCheck.BUILT_IN)
                ? GuestCommand.of(command.toArray(String[]::new))
                : new GuestCommand(command, workload.variables(), workload.folder(), workload.user(), null, false);
    }

    private static void stopCheck(Guest guest) {
        if (guest.check != null) {
            Execution stuck = guest.check;
            guest.check = null;
            stuck.kill();
        }
    }

    private void ended(Guest guest, GuestCare.End end) {
        LOG.info("VM {}: {}", guest.vm, end.reason());
        if (end.errno() == 0 && guest.care.isUp()) {
            guest.workloadKnown = true;
            serve(guest);
        } else {
            guest.notStarted = new CommandException(end.reason(), end.code());
            fail(guest.vm, true, guest.notStarted);
        }
        listener.commandEnded(guest.vm, end.reason(), end.code());
    }

    /** Gives those who wait what there is now. */
    private void serve(Guest guest) {
        if (guest.care.isAbsent()) {
            IOException none = new IOException("no agent runs in the guest of VM " + guest.vm
                    + ": it was not started from an image that has one, and has no vsock");
            fail(guest.vm, true, none);
            fail(guest.vm, false, none);
        } else if (!guest.care.hasCommand()) {
            fail(guest.vm, true, new IOException("VM " + guest.vm + " is there for no command"));
        }
        if (guest.care.isUp()) {
            taken(guest.vm, false).forEach(waiter -> waiter.complete(guest.agent));
            if (guest.workloadKnown) {
                taken(guest.vm, true).forEach(waiter -> waiter.complete(guest.agent));
            }
        }
    }

    private void fail(String vm, boolean workload, IOException why) {
        taken(vm, workload).forEach(waiter -> waiter.completeExceptionally(why));
    }

    private List<CompletableFuture<GuestAgent>> taken(String vm, boolean workload) {
        List<CompletableFuture<GuestAgent>> taken = new ArrayList<>();
        List<Waiter> all = waiters.getOrDefault(vm, List.of());
        for (Iterator<Waiter> each = all.iterator(); each.hasNext(); ) {
            Waiter waiter = each.next();
            if (waiter.workload() == workload) {
                taken.add(waiter.agent());
                each.remove();
            }
        }
        if (all.isEmpty()) {
            waiters.remove(vm);
        }
        return taken;
    }

    private void wakeLater(Guest guest) {
        long atMs = guest.care.wakeAtMs();
        if (atMs >= guest.wakeAtMs && guest.wakeAtMs > now()) {
            return; // It is woken before then.
        }
        guest.wakeAtMs = atMs;
        if (atMs != Long.MAX_VALUE) {
            later(Math.max(0, atMs - now()), () -> wake(guest, atMs));
        }
    }

    private void wake(Guest guest, long atMs) {
        if (guests.get(guest.vm) == guest && guest.wakeAtMs == atMs) {
            guest.wakeAtMs = Long.MAX_VALUE;
            perform(guest, guest.care.wake(now()));
        }
    }

    private void later(long delayMs, Runnable task) {
        CompletableFuture.delayedExecutor(delayMs, TimeUnit.MILLISECONDS, loop).execute(task);
    }

    private long now() {
        return clockMs.getAsLong();
    }

    /** Ends all connections. */
    void close() {
        List.copyOf(guests.keySet()).forEach(vm -> ends(vm, "the node ends"));
    }
}
