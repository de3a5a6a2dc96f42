package dev.stardust.vm.guest;

import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.guest.agent.AgentException;
import dev.stardust.vm.guest.agent.Execution;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.guest.agent.OutputListener;
import dev.stardust.vm.guest.agent.WalRefusal;
import dev.stardust.vm.spec.GuestSetup;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a connection to the guest agent of every running VM on this host. {@link AgentSupervisor} makes the decisions,
 * and this class performs them. All state is confined to one thread, and no method blocks.
 */
public final class GuestAgents {
    private static final Logger LOG = LoggerFactory.getLogger(GuestAgents.class);

    /** Long enough for a second attempt after an unanswered one. */
    private static final long RECONNECT_TIMEOUT_MS = 15_000;

    /** Receives guest events. Called on the event loop, so it must not block. */
    public interface Listener {
        /** The guest's readiness or health has changed. */
        void statusChanged(String vm, GuestStatus view);

        /** The VM's main command has exited or could not be started. */
        void commandEnded(String vm, String reason, int code);

        default void walRefused(String vm, WalRefusal refusal) {}
    }

    /** Gets the chance to cache a guest's boot. */
    public interface BootListener {
        /** Called when the agent of a booted guest first responds. The guest's setup waits for the returned stage. */
        CompletionStage<Void> agentResponded(String vm);

        /** Called when a guest waits before it mounts its root. Completes with the options for its agent. */
        default CompletionStage<String> kernelBooted(ResolvedSpec vm, boolean beforeDisks) {
            return CompletableFuture.failedStage(
                    new IOException("this node cannot continue the boot of VM " + vm.name()));
        }
    }

    private final Path vmsDir;
    private final BootListener boots;
    private final Lane loop;
    private final Executor threads;
    private final LongSupplier clockMs;
    private volatile BiConsumer<String, GuestAgent> onSetUp = (vm, agent) -> {};

    private volatile GuestSecrets secrets;
    private volatile UnaryOperator<String> addresses = vm -> null;

    // Confined to the event loop.
    private final Map<String, Guest> guests = new HashMap<>();
    private final Set<String> booting = new HashSet<>();
    private final AgentWaiters waiters = new AgentWaiters();
    private Listener listener = new Listener() {
        @Override
        public void statusChanged(String vm, GuestStatus view) {
            LOG.debug("no listener for the status of guest {}: {}", vm, view);
        }

        @Override
        public void commandEnded(String vm, String reason, int code) {
            LOG.debug("no listener for the exit of VM {}: {}", vm, reason);
        }
    };

    /**
     * Creates a manager without connections.
     *
     * @param boots is notified when an agent responds for the first time
     * @param loop the serial lane that owns all state
     * @param threads executor for blocking file and socket calls
     * @param clockMs a monotonic clock
     */
    GuestAgents(Path vmsDir, BootListener boots, Lane loop, Executor threads, LongSupplier clockMs) {
        this.vmsDir = vmsDir;
        this.boots = boots;
        this.loop = loop;
        this.threads = threads;
        this.clockMs = clockMs;
        secrets = new GuestSecrets(null, threads);
    }

    /** Sets the lookup of a VM's address on the cluster network, which returns null for an unknown VM. */
    public void useAddresses(UnaryOperator<String> lookup) {
        addresses = lookup;
    }

    public void useSecrets(SecretStore store) {
        secrets = new GuestSecrets(store, threads);
    }

    /** Starts a command in a guest. Its variables and arguments may name the secrets of the VM's main command. */
    CompletionStage<Execution> start(String vm, GuestAgent agent, GuestCommand command, OutputListener output) {
        return CompletableFuture.supplyAsync(
                        () -> guests.containsKey(vm) ? guests.get(vm).spec.workload() : null, loop)
                .thenCompose(workload -> secrets.revealed(command, workload))
                .thenCompose(revealed -> agent.start(revealed, output));
    }

    /** Sets an action for each new connection, which runs after any boot was cached. It must not block. */
    public void onSetUp(BiConsumer<String, GuestAgent> action) {
        onSetUp = action;
    }

    public void setListener(Listener told) {
        loop.execute(() -> listener = told);
    }

    /** Notes that a VM starts on this host. Its guest counts as booting until its agent is up. */
    public void vmStarting(String vm) {
        loop.execute(() -> booting.add(vm));
    }

    /** Returns whether a VM that has a main command is on its way to starting it. */
    public CompletionStage<Boolean> awaitsCommand(String vm) {
        return CompletableFuture.supplyAsync(
                () -> guests.containsKey(vm) ? guests.get(vm).supervisor.awaitsCommand() : booting.contains(vm), loop);
    }

    public CompletionStage<Boolean> isBooting(String vm) {
        return CompletableFuture.supplyAsync(() -> booting.contains(vm), loop);
    }

    /**
     * Starts to manage the agent of a running VM. A repeated call updates its spec and reports its status again.
     *
     * @param network the interfaces that the host created for the VM
     * @param held whether its main command must wait for a later call without this flag
     */
    public void vmRunning(String vm, ResolvedSpec spec, GuestAddresses network, boolean held) {
        loop.execute(() -> {
            Guest known = guests.get(vm);
            if (known != null) {
                known.update(spec, network);
                listener.statusChanged(vm, known.supervisor.view());
                if (!held && known.supervisor.isHeld()) {
                    perform(known, known.supervisor.release());
                }
                return;
            }
            if (StartSource.of(spec) instanceof StartSource.Restore source && !source.isCachedBoot()) {
                booting.remove(vm); // The guest has resumed with its command, which a stop must signal.
            }
            Guest guest = new Guest(vm, spec, network);
            guests.put(vm, guest);
            perform(guest, held ? guest.supervisor.beginHeld() : guest.supervisor.begin());
        });
    }

    /**
     * Closes the agent connection of a VM that is not running on this host.
     *
     * @param why the error for callers that wait for its agent
     */
    public void vmStopped(String vm, String why) {
        loop.execute(() -> {
            booting.remove(vm);
            Guest guest = guests.remove(vm);
            if (guest != null && guest.agent != null) {
                guest.agent.close();
            }
            waiters.fail(vm, true, new IOException(why));
            waiters.fail(vm, false, new IOException(why));
        });
    }

    /**
     * Returns the agent of a running or starting VM as soon as it responds, and has been asked to start the main command.
     *
     * @param workload whether to fail unless the VM has a main command that has started
     * @param limitMs timeout in milliseconds
     */
    public CompletionStage<GuestAgent> agent(String vm, boolean workload, long limitMs) {
        CompletableFuture<GuestAgent> agent = new CompletableFuture<>();
        loop.execute(() -> {
            waiters.add(vm, workload, agent);
            Guest guest = guests.get(vm);
            if (guest != null && workload && guest.notStarted != null) {
                waiters.fail(vm, true, guest.notStarted);
            } else if (guest != null) {
                completeWaiters(guest);
            }
            later(limitMs, () -> {
                waiters.remove(vm, agent);
                agent.completeExceptionally(new IOException("the guest agent of VM " + vm
                        + " does not respond: the guest is still booting, hangs or has no agent."
                        + " If the VM still exists, run 'stardust logs --console " + vm
                        + "' to see how far it has booted"));
            });
        });
        return agent;
    }

    /**
     * Asks a guest to shut down. Completes when the shutdown has begun, and fails if no agent is connected.
     * After a migration or a node restart, it first waits for the agent to reconnect.
     *
     * @param patienceS grace period for the main command in seconds, or null for the VM's own setting
     */
    public CompletionStage<Void> shutDown(String vm, Integer patienceS) {
        return CompletableFuture.completedStage(vm)
                .thenComposeAsync(
                        name -> {
                            Guest guest = guests.get(name);
                            Workload workload = guest == null ? null : guest.spec.workload();
                            GuestSetup setup = workload == null ? GuestSetup.NONE : workload.guest();
                            boolean reconnects = guest != null && guest.isReconnecting() && !booting.contains(name);
                            return (reconnects ? agent(name, false, RECONNECT_TIMEOUT_MS) : connected(name))
                                    .thenCompose(agent -> agent.shutDown(
                                            patienceS == null ? setup.patienceS() : patienceS, setup.signal()));
                        },
                        loop);
    }

    /** Fails if the start of a main command with these secret files would fail. */
    public CompletionStage<Void> checkSecrets(Map<String, String> files) {
        return CompletableFuture.runAsync(() -> SecretFiles.read(files), threads);
    }

    /** Returns the guest agent's metrics. Each name ends with its unit. Fails if no agent is connected. */
    public CompletionStage<SortedMap<String, Long>> metrics(String vm) {
        return connected(vm).thenCompose(GuestAgent::metrics);
    }

    /** Stops supervising a guest that is about to be paused. Callers of {@link #agent} wait until {@link #resume}. */
    public CompletionStage<Void> suspend(String vm) {
        return withGuest(vm, guest -> {
            if (guest.postponed == null) {
                guest.postponed = new ArrayList<>();
                guest.suspendedAtMs = now();
            }
        });
    }

    /** Closes the connection of a suspended guest whose machine is gone. */
    public void asleep(String vm) {
        withGuest(vm, guest -> {
            guest.connection++;
            Optional.ofNullable(guest.agent).ifPresent(GuestAgent::close);
            guest.disconnected();
            perform(guest, guest.supervisor.asleep(now()));
        });
    }

    /** Continues after {@link #suspend}, and sets the guest's clock. */
    public void resume(String vm) {
        withGuest(vm, guest -> {
            List<Runnable> events = guest.postponed;
            if (events != null) {
                guest.postponed = null;
                perform(guest, guest.supervisor.resumed(now() - guest.suspendedAtMs));
                events.forEach(Runnable::run);
            }
        });
    }

    /**
     * Sets the wall clock of a guest that was paused without {@link #suspend}. A new connection sets it anyway.
     *
     * @return completes when the request is ahead of all later ones, without waiting for the guest
     */
    public CompletionStage<Void> setTime(String vm) {
        return withGuest(vm, guest -> {
            if (guest.supervisor.isUp() && guest.postponed == null) {
                GuestConfiguration.setTime(guest.agent, vm);
            }
        });
    }

    /** Returns how many milliseconds the guest's health checks have taken so far. */
    public CompletionStage<Long> checkingMs(String vm) {
        return CompletableFuture.supplyAsync(
                () -> guests.containsKey(vm) ? guests.get(vm).supervisor.checkingMs(now()) : 0L, loop);
    }

    private CompletionStage<Void> withGuest(String vm, Consumer<Guest> work) {
        return CompletableFuture.runAsync(
                () -> Optional.ofNullable(guests.get(vm)).ifPresent(work), loop);
    }

    /** Returns the agent without waiting, even of a suspended guest. Fails if no agent is connected. */
    public CompletionStage<GuestAgent> connected(String vm) {
        CompletableFuture<GuestAgent> agent = new CompletableFuture<>();
        loop.execute(() -> {
            Guest guest = guests.get(vm);
            if (guest == null || guest.agent == null) {
                agent.completeExceptionally(new IOException("no guest agent responds in VM " + vm));
            } else {
                agent.complete(guest.agent);
            }
        });
        return agent;
    }

    private void perform(Guest guest, List<AgentSupervisor.Step> steps) {
        for (AgentSupervisor.Step step : steps) {
            if (step instanceof AgentSupervisor.Do what) {
                perform(guest, what);
            } else if (step instanceof AgentSupervisor.Report tell) {
                listener.statusChanged(guest.vm, tell.view());
            } else if (step instanceof AgentSupervisor.Exit end) {
                ended(guest, end);
            }
        }
        completeWaiters(guest);
        wakeLater(guest);
    }

    private void perform(Guest guest, AgentSupervisor.Do what) {
        switch (what) {
            case CONNECT -> connect(guest);
            case CLOSE -> guest.agent.close();
            case KEEP_BOOT ->
                then(guest, boots.agentResponded(guest.vm), (done, failure) -> guest.supervisor.bootCached(now()));
            case IDENTIFY -> {
                if (StartSource.of(guest.spec) instanceof StartSource.Restore source) {
                    GuestConfiguration.identify(guest.agent, guest.vm, guest.spec, source, guest.network);
                }
            }
            case SET_TIME -> {
                GuestConfiguration.setTime(guest.agent, guest.vm);
                GuestConfiguration.limitMemory(guest.agent, guest.spec);
                onSetUp.accept(guest.vm, guest.agent);
            }
            case PREPARE ->
                then(
                        guest,
                        GuestConfiguration.prepare(guest.agent, guest.spec, guest.network, secrets, addresses),
                        (done, failure) -> prepared(guest, failure));
            case ASK_WORKLOAD ->
                then(
                        guest,
                        guest.agent.workloadStatus(),
                        (status, failure) -> failure == null
                                ? guest.supervisor.workloadStatus(status, now())
                                : protocolError(guest, failure));
            case PREPARE_WORKLOAD ->
                then(
                        guest,
                        guest.prepareWorkload(secrets),
                        (done, failure) ->
                                failure == null ? guest.supervisor.workloadPrepared() : notStarted(guest, failure));
            case START_WORKLOAD -> start(guest);
            case FOLLOW -> follow(guest);
            case PING ->
                then(
                        guest,
                        guest.agent.ping(),
                        (done, failure) -> failure == null ? guest.supervisor.pong(now()) : List.of());
            case CHECK_HEALTH -> check(guest);
            case STOP_CHECK -> guest.stopCheck();
        }
    }

    /** Passes the stage's result to the state machine, unless the connection has been replaced by then. */
    private <T> void then(
            Guest guest, CompletionStage<T> stage, BiFunction<T, Throwable, List<AgentSupervisor.Step>> event) {
        long connection = guest.connection;
        stage.whenComplete((value, failure) -> loop.execute(() -> guest.whenRunning(() -> {
            if (guests.get(guest.vm) == guest && guest.connection == connection) {
                perform(guest, event.apply(value, failure));
            }
        })));
    }

    private void connect(Guest guest) {
        Path directory = vmsDir.resolve(guest.vm);
        guest.connection++;
        // QEMU creates an agent port for every VM, even for the test guest, which has no agent.
        boolean deaf = guest.spec.hypervisor().has(Capability.AGENT_PORT) && guest.spec.isTestGuest();
        if (deaf || (guest.spec.linux() == null && !AgentConnector.existsIn(directory))) {
            perform(guest, guest.supervisor.absent());
            return;
        }
        CompletionStage<GuestAgent> connected = AgentConnector.connect(directory, guest.vm, threads)
                .thenComposeAsync(
                        agent -> agent.awaitsBoot()
                                ? continueBoot(guest, agent, directory)
                                : CompletableFuture.completedStage(agent),
                        loop);
        connected.thenAccept(agent -> loop.execute(() -> {
            if (guests.get(guest.vm) != guest) {
                agent.close();
            }
        }));
        then(
                guest,
                connected,
                (agent, failure) -> failure == null ? onConnected(guest, agent) : onConnectFailed(guest, failure));
    }

    /** Nothing else gets the connection of a waiting guest, because a request would become part of its cached boot. */
    private CompletionStage<GuestAgent> continueBoot(Guest guest, GuestAgent waiting, Path directory) {
        GuestAddresses network = guest.network;
        return boots.kernelBooted(guest.spec, waiting.isBeforeDisks())
                .thenCompose(options -> GuestConfiguration.boot(waiting, guest.vm, options, network))
                .whenComplete((done, failure) -> waiting.close())
                .thenCompose(done -> AgentConnector.connect(directory, guest.vm, threads));
    }

    private List<AgentSupervisor.Step> onConnected(Guest guest, GuestAgent agent) {
        LOG.info("connected to the guest agent of VM {}", guest.vm);
        guest.agent = agent;
        then(guest, agent.ended(), (done, failure) -> lost(guest));
        return guest.supervisor.connected(now());
    }

    private List<AgentSupervisor.Step> onConnectFailed(Guest guest, Throwable failure) {
        LOG.debug("the guest agent of VM {} does not respond", guest.vm, failure);
        return guest.supervisor.notConnected(now());
    }

    private List<AgentSupervisor.Step> lost(Guest guest) {
        LOG.info("lost the connection to the guest agent of VM {}", guest.vm);
        guest.disconnected();
        return guest.supervisor.lost(now());
    }

    private static List<AgentSupervisor.Step> protocolError(Guest guest, Throwable failure) {
        LOG.warn("unexpected response from the guest agent of VM {}: {}", guest.vm, Causes.text(failure));
        return guest.supervisor.protocolError();
    }

    private List<AgentSupervisor.Step> prepared(Guest guest, Throwable failure) {
        if (failure == null) {
            guest.followWalRefusals(refusal -> loop.execute(() -> listener.walRefused(guest.vm, refusal)));
            return guest.supervisor.prepared(now());
        }
        // If the connection was lost, the next connection repeats the setup.
        then(
                guest,
                guest.agent.ping(),
                (done, lost) -> lost == null
                        ? guest.supervisor.notPrepared(Causes.text(failure), AgentException.errnoOf(failure))
                        : List.of());
        return List.of();
    }

    private void start(Guest guest) {
        then(
                guest,
                guest.startWorkload(secrets, waiters.awaitWorkload(guest.vm)),
                (done, failure) -> failure == null ? guest.supervisor.workloadRuns(now()) : notStarted(guest, failure));
    }

    private List<AgentSupervisor.Step> notStarted(Guest guest, Throwable failure) {
        // If the connection was lost, the next connection asks whether the command has started.
        then(
                guest,
                guest.agent.ping(),
                (done, lost) -> lost == null
                        ? guest.supervisor.workloadNotStarted(
                                Causes.text(failure), AgentException.errnoOf(failure), now())
                        : List.of());
        return List.of();
    }

    private void follow(Guest guest) {
        guest.workloadKnown = true;
        DiscardedOutput drain = new DiscardedOutput();
        CompletionStage<Execution> attached = guest.agent.attach(drain);
        then(guest, attached, (execution, failure) -> {
            if (failure != null) {
                return protocolError(guest, failure);
            }
            drain.attach(execution);
            guest.clientsAttached();
            // A lost connection is reported separately.
            then(guest, execution.exit(), (status, lost) -> lost == null ? guest.supervisor.exited(status) : List.of());
            return List.of();
        });
    }

    private void check(Guest guest) {
        DiscardedOutput drain = new DiscardedOutput();
        then(
                guest,
                start(guest.vm, guest.agent, HealthChecks.command(guest.spec.workload()), drain),
                (execution, failure) -> {
                    if (failure != null) {
                        return guest.supervisor.checked(Causes.text(failure), now());
                    }
                    guest.check = drain.attach(execution);
                    then(
                            guest,
                            execution.exit(),
                            (status, lost) -> guest.check == execution
                                    ? guest.supervisor.checked(
                                            lost == null
                                                    ? HealthChecks.failureOf(guest.spec.workload(), status, drain)
                                                    : Causes.text(lost),
                                            now())
                                    : List.of());
                    return List.of();
                });
    }

    private void ended(Guest guest, AgentSupervisor.Exit end) {
        LOG.info("VM {}: {}", guest.vm, end.reason());
        if (end.errno() == 0 && guest.supervisor.isUp()) {
            guest.workloadKnown = true;
            completeWaiters(guest);
        } else {
            guest.notStarted = new CommandException(end.reason(), end.code());
            waiters.fail(guest.vm, true, guest.notStarted);
        }
        listener.commandEnded(guest.vm, end.reason(), end.code());
    }

    /** Completes or fails the waiting callers whose outcome is known by now. */
    private void completeWaiters(Guest guest) {
        if (guest.supervisor.isAbsent()) {
            IOException none = new IOException("VM " + guest.vm
                    + " has no guest agent: it was not started from an image that includes one, and it has no"
                    + " vsock device");
            waiters.fail(guest.vm, true, none);
            waiters.fail(guest.vm, false, none);
        } else if (!guest.supervisor.hasCommand()) {
            waiters.fail(guest.vm, true, new IOException("VM " + guest.vm + " has no main command"));
        }
        if (guest.supervisor.isUp() && guest.postponed == null) {
            booting.remove(guest.vm);
            // An earlier command could not join the main command's namespaces.
            if (!guest.supervisor.awaitsCommand() || guest.supervisor.awaitsRelease()) {
                waiters.take(guest.vm, false).forEach(waiter -> waiter.complete(guest.agent));
            }
            if (guest.workloadKnown) {
                waiters.take(guest.vm, true).forEach(waiter -> waiter.complete(guest.agent));
            }
        }
    }

    private void wakeLater(Guest guest) {
        long atMs = guest.supervisor.wakeAtMs();
        if (atMs >= guest.wakeAtMs && guest.wakeAtMs > now()) {
            return; // An earlier wake-up is already scheduled.
        }
        guest.wakeAtMs = atMs;
        if (atMs != Long.MAX_VALUE) {
            later(Math.max(0, atMs - now()), () -> guest.whenRunning(() -> wake(guest, atMs)));
        }
    }

    private void wake(Guest guest, long atMs) {
        if (guests.get(guest.vm) == guest && guest.wakeAtMs == atMs) {
            guest.wakeAtMs = Long.MAX_VALUE;
            perform(guest, guest.supervisor.wake(now()));
        }
    }

    private void later(long delayMs, Runnable task) {
        loop.after(delayMs, task);
    }

    private long now() {
        return clockMs.getAsLong();
    }

    /** Closes all connections. */
    void close() {
        List.copyOf(guests.keySet()).forEach(vm -> vmStopped(vm, "the node is shutting down"));
    }
}
