package dev.stardust.vm.guest;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.guest.agent.AgentException;
import dev.stardust.vm.guest.agent.Execution;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.guest.agent.WalRefusal;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** What {@link GuestAgents} knows about one guest. Confined to its event loop. */
final class Guest {
    private static final Logger LOG = LoggerFactory.getLogger(GuestAgents.class);

    /** The terminal size until an attached client reports its own. */
    private static final GuestCommand.TerminalSize TERMINAL = new GuestCommand.TerminalSize(80, 24);

    final String vm;
    ResolvedSpec spec;
    GuestAddresses network;
    final AgentSupervisor supervisor;
    GuestAgent agent;
    long connection;
    boolean workloadKnown;
    private boolean awaitsClients;
    CommandException notStarted;
    Execution check;
    long wakeAtMs = Long.MAX_VALUE;

    /** The events that wait while the guest is paused or asleep; null while it runs. */
    List<Runnable> postponed;

    long suspendedAtMs;

    Guest(String vm, ResolvedSpec spec, GuestAddresses network) {
        Workload workload = spec.workload();
        this.vm = vm;
        this.spec = spec;
        this.network = network;
        this.supervisor = new AgentSupervisor(
                !StartSource.of(spec).mountsDisks(),
                GuestConfiguration.needsPreparation(spec),
                workload != null && !workload.command().isEmpty(),
                workload == null ? null : workload.health());
    }

    /** Takes over a change of the running VM. */
    void update(ResolvedSpec changed, GuestAddresses addresses) {
        boolean resized = changed.memoryMib() != spec.memoryMib();
        spec = changed;
        network = addresses;
        supervisor.prepares(GuestConfiguration.needsPreparation(spec));
        if (resized && agent != null && postponed == null) {
            GuestConfiguration.limitMemory(agent, spec);
        }
    }

    void whenRunning(Runnable event) {
        if (postponed == null) {
            event.run();
        } else {
            postponed.add(event);
        }
    }

    boolean isReconnecting() {
        return agent == null && postponed == null && spec.linux() != null;
    }

    void disconnected() {
        agent = null;
        check = null;
        workloadKnown = false;
    }

    void followWalRefusals(Consumer<WalRefusal> listener) {
        if (!spec.extras().shares().isEmpty()) {
            WalRefusal.follow(agent, listener);
        }
    }

    void stopCheck() {
        if (check != null) {
            Execution stuck = check;
            check = null;
            stuck.kill();
        }
    }

    private GuestCommand command() {
        Workload workload = spec.workload();
        return new GuestCommand(
                workload.command(),
                workload.variables(),
                workload.folder(),
                workload.user(),
                workload.terminal() ? TERMINAL : null,
                workload.input());
    }

    CompletionStage<Void> prepareWorkload(GuestSecrets secrets) {
        GuestAgent current = agent;
        GuestCommand command = command();
        return secrets.files(spec.workload()).thenCompose(files -> current.prepareWorkload(command, files));
    }

    /** Lets the agent overwrite the command's first output. The requests of the waiting clients must have been sent. */
    void clientsAttached() {
        if (awaitsClients) {
            awaitsClients = false;
            var unused = agent.workloadStatus();
        }
    }

    /** @param hasClients whether clients wait to attach, which must not miss any output */
    CompletionStage<Void> startWorkload(GuestSecrets secrets, boolean hasClients) {
        Workload workload = spec.workload();
        GuestAgent current = agent;
        GuestCommand command = command();
        awaitsClients = hasClients;
        String program = command.arguments().get(0);
        return secrets.files(workload)
                .thenCompose(files -> secrets.revealed(command, workload)
                        .thenCompose(revealed -> current.startWorkload(revealed, files, hasClients)
                                // The agent's message quotes the program, which may be a secret.
                                .exceptionallyCompose(failure -> CompletableFuture.failedStage(
                                        Causes.of(failure) instanceof AgentException e
                                                        && !program.equals(revealed.arguments()
                                                                .get(0))
                                                ? e.withMessage("cannot run " + program + ": error " + e.errno()
                                                        + " in the guest")
                                                : failure))))
                .thenAccept(pid -> LOG.info("the main command of VM {} is running with pid {}", vm, pid));
    }
}
