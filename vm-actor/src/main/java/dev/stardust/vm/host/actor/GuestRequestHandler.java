package dev.stardust.vm.host.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.guest.ExecEvent;
import dev.stardust.vm.host.ConsoleOutput;
import dev.stardust.vm.host.CopyResponse;
import dev.stardust.vm.host.DeviceReports;
import dev.stardust.vm.host.ExecOutput;
import dev.stardust.vm.host.ExecRequest;
import dev.stardust.vm.host.GuestRequest;
import dev.stardust.vm.host.LogOutput;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.lifecycle.VmStatusMessages;
import dev.stardust.vm.host.service.Consoles;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.SerialLogs;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Handles client requests for the guests of a host: logs, consoles, commands, file copies and device metrics. Runs on
 * the thread of {@link LocalHostActor}.
 */
final class GuestRequestHandler {
    /** Timeouts for a guest that may have no agent, and for a guest that is known to have one. */
    private static final long MAYBE_AGENT_MS = 5_000;

    private static final long AGENT_MS = 120_000;

    /** Timeout for the guest agent's metrics in a device report. */
    private static final long GUEST_METRICS_MS = 2_000;

    /** How long a client may wait to attach to the main command of a VM that is still starting. */
    private static final long WORKLOAD_MS = 3_600_000;

    private final String hostId;
    private final VmHost host;
    private final Map<String, HostedVm> vms;
    private final Function<String, Optional<RemoteMachine>> running;
    private final SerialLogs logs;
    private final Consoles consoles;
    private final GuestHandler guests;

    /**
     * Creates the handler.
     *
     * @param vms a live view of the host's VMs
     * @param running finds the machine of a running VM
     */
    GuestRequestHandler(
            String hostId,
            VmHost host,
            Map<String, HostedVm> vms,
            Function<String, Optional<RemoteMachine>> running,
            SerialLogs logs,
            Consoles consoles,
            GuestHandler guests) {
        this.hostId = hostId;
        this.host = host;
        this.vms = vms;
        this.running = running;
        this.logs = logs;
        this.consoles = consoles;
        this.guests = guests;
    }

    void handle(GuestRequest command) {
        if (command instanceof GuestRequest.ReadLog m) {
            readLog(m);
        } else if (command instanceof GuestRequest.ConsoleExchange m) {
            atConsole(m);
        } else if (command instanceof GuestRequest.StartExec m) {
            beginInGuest(m);
        } else if (command instanceof GuestRequest.ExecExchange m) {
            atGuest(m);
        } else if (command instanceof GuestRequest.StartCopy m) {
            beginCopy(m);
        } else if (command instanceof GuestRequest.CopyExchange m) {
            atCopy(m);
        } else if (command instanceof GuestRequest.GetDevices m) {
            reportDevices(m);
        }
    }

    private void readLog(GuestRequest.ReadLog m) {
        var read = m.lastBytes() != null
                ? logs.seekTail(m.vm(), m.stream(), m.lastBytes())
                : m.sinceMs() != null
                        ? logs.seek(m.vm(), m.sinceMs())
                        : awaitsCommand(m.vm())
                                .thenCompose(
                                        boots -> logs.read(m.vm(), m.offset(), m.stream(), m.timed() != null, boots));
        read.whenComplete((part, failure) ->
                m.replyTo().tell(failure == null ? part : LogOutput.failed(String.valueOf(failure.getMessage()))));
    }

    private CompletionStage<Boolean> awaitsCommand(String vm) {
        Workload workload = vms.containsKey(vm) ? vms.get(vm).record().spec().workload() : null;
        return (workload == null || workload.command().isEmpty())
                ? CompletableFuture.completedStage(false)
                : guests.agents().awaitsCommand(vm);
    }

    private void atConsole(GuestRequest.ConsoleExchange m) {
        if (!vms.containsKey(m.vm())) {
            m.replyTo().tell(ConsoleOutput.failed("no VM " + m.vm() + " on host " + hostId));
            return;
        }
        if (m.columns() > 0 && m.rows() > 0) {
            // A console that has no terminal size ignores this.
            running.apply(m.vm()).ifPresent(machine -> machine.tell("console", m.columns(), m.rows()));
        }
        consoles.exchange(m.vm(), m.session(), m.serial(), m.input()).whenComplete((part, failure) -> m.replyTo()
                .tell(failure == null ? part : ConsoleOutput.failed(String.valueOf(failure.getMessage()))));
    }

    private void beginInGuest(GuestRequest.StartExec m) {
        boolean awaited = m.order().expected() && !vms.containsKey(m.vm());
        if (!awaited && guests.migrations().defersNew(m.vm())) {
            m.replyTo().tell(ExecOutput.of(new ExecEvent.Moving()));
            return;
        }
        String none = awaited ? "" : whyUnreachable(m.vm());
        if (!none.isEmpty()) {
            m.replyTo().tell(ExecOutput.failed(none));
            return;
        }
        HostedVm kept = vms.get(m.vm());
        ExecRequest order = kept == null || m.order().attachesToMainCommand()
                ? m.order()
                : m.order().withEnvironmentOf(kept.record().spec().workload());
        boolean awaitsStart = order.expected()
                || (order.attachesToMainCommand()
                        && kept != null
                        && kept.record().hold() != null);
        m.replyTo().tell(guests.openSession(m.vm(), m.session(), order, awaitsStart ? WORKLOAD_MS : agentMs(m.vm())));
    }

    private void atGuest(GuestRequest.ExecExchange m) {
        CompletionStage<ExecOutput> part = m.input() == null
                ? guests.fetchOutput(m.vm(), m.session())
                : guests.sendInput(m.vm(), m.session(), m.input());
        part.whenComplete(
                (got, failure) -> m.replyTo().tell(failure == null ? got : ExecOutput.failed(Causes.text(failure))));
    }

    private void beginCopy(GuestRequest.StartCopy m) {
        String none = whyUnreachable(m.vm());
        if (none.isEmpty()) {
            guests.beginCopy(m.vm(), m.copy(), m.order(), agentMs(m.vm())).thenAccept(m.replyTo()::tell);
        } else {
            m.replyTo().tell(CopyResponse.failed(none));
        }
    }

    private void atCopy(GuestRequest.CopyExchange m) {
        guests.continueCopy(m.vm(), m.copy(), m.step()).thenAccept(m.replyTo()::tell);
    }

    private void reportDevices(GuestRequest.GetDevices m) {
        Optional<RemoteMachine> machine = running.apply(m.vm());
        if (machine.isEmpty()) {
            m.replyTo().tell(DeviceReports.failed("VM " + m.vm() + " is not running. See 'stardust ps'"));
            return;
        }
        // The devices are reported even if the guest has no agent or the agent does not respond.
        CompletionStage<SortedMap<String, Long>> guest = guests.agents()
                .metrics(m.vm())
                .toCompletableFuture()
                .completeOnTimeout(new TreeMap<>(), GUEST_METRICS_MS, TimeUnit.MILLISECONDS)
                .exceptionally(failure -> new TreeMap<>());
        machine.get()
                .devices()
                .thenCombine(guest, DeviceReports::of)
                .thenCombine(host.networkMemory(m.vm()), DeviceReports::withNetworkMemory)
                // A snapshot may replace the layers while they are measured.
                .thenCombine(host.layerBytes(m.vm()).exceptionally(changing -> null), DeviceReports::withLayers)
                .whenComplete((reports, failure) ->
                        m.replyTo().tell(failure == null ? reports : DeviceReports.failed(Causes.text(failure))));
    }

    /** Returns why the VM's guest cannot be reached, or an empty string if it may be reachable. */
    private String whyUnreachable(String vm) {
        HostedVm kept = vms.get(vm);
        if (kept == null) {
            return "no VM " + vm + " on host " + hostId;
        }
        VmView view = kept.view();
        if (view.pausedByUser()) {
            return VmStatusMessages.paused(vm);
        }
        return LocalHostActor.isExecutingHere(view) || view.in(VmState.STARTING, VmState.SLEEPING, VmState.PAUSED)
                ? ""
                : "VM " + vm + " is not running: its state is " + view.state()
                        + (view.reason().isEmpty() ? "" : " (" + view.reason() + ")")
                        + (view.rests() ? ". Run 'stardust start " + vm + "'" : ". See 'stardust ps'");
    }

    private long agentMs(String vm) {
        HostedVm kept = vms.get(vm);
        return kept != null && kept.record().spec().linux() != null ? AGENT_MS : MAYBE_AGENT_MS;
    }
}
