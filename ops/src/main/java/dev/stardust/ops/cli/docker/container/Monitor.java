package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.StoppedStates;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Applies the state of VMs to their containers. */
record Monitor(ApiClient client, Containers containers, Machines machines, HeldGuests guests, Transitions transitions) {
    private static final Logger LOG = LoggerFactory.getLogger(Monitor.class);
    private static final RetryPolicy EXIT_WAIT = RetryPolicy.everyMs(15).growing(1.2, Duration.ofMillis(200));
    private static final int EXIT_WAIT_S = 30;

    /** Docker's exit code for a container whose engine has died. */
    private static final int LOST = 255;

    /** A node that is catching up with the cluster state may not know a VM yet. */
    private static final Duration MISSING = Duration.ofSeconds(10);

    /** How long clients that follow the log of a container can delay its automatic removal. */
    private static final Duration LAST_READ = Duration.ofSeconds(5);

    /** Finds the VMs that have changed with one request. */
    void poll() {
        List<Container> known =
                containers.all().stream().filter(each -> each.hasVm).toList();
        if (known.isEmpty()) {
            return;
        }
        Map<String, Vms.Vm> vms =
                Stream.of(client.ask(Vms.LIST, null)).collect(Collectors.toMap(Vms.Vm::name, vm -> vm));
        for (Container container : known) {
            try {
                if (needsDetails(container, vms.get(container.vm))) {
                    refresh(container);
                }
            } catch (IOException | CliException e) {
                LOG.info("cannot update container {}: {}", container.name, e.getMessage());
            }
        }
    }

    private static boolean needsDetails(Container container, Vms.Vm now) {
        Vms.Vm before = container.report;
        if (now == null || before == null) {
            return true;
        }
        boolean settled = StoppedStates.has(now.state())
                ? !container.active() && !container.removesItself()
                : container.active() && container.error.isEmpty();
        return !settled
                || !now.state().equals(before.state())
                || !Objects.equals(now.health(), before.health())
                || restarts(now) != restarts(before);
    }

    private static int restarts(Vms.Vm vm) {
        return Objects.requireNonNullElse(vm.restarts(), 0);
    }

    /** Waits until the current run of the container has ended, and returns false if it has not. */
    boolean awaitExit(Container container) throws IOException {
        return awaitExit(container, EXIT_WAIT_S);
    }

    boolean awaitExit(Container container, int seconds) throws IOException {
        CompletableFuture<Integer> exit = container.nextExit;
        return EXIT_WAIT.withinSeconds(seconds).await(() -> {
            refresh(container);
            return exit.isDone() || !container.active();
        });
    }

    /** Asks for the state of the container's VM. During an operation, the container keeps its state. */
    void refresh(Container container) throws IOException {
        long operations = container.operations.get();
        if (!container.hasVm || container.lock.isLocked()) {
            return;
        }
        Optional<JsonNode> vm = machines.describe(container.vm);
        if (!container.lock.tryLock()) {
            return;
        }
        try {
            if (operations != container.operations.get() || container.removal.isDone()) {
                return;
            }
            container.operations.incrementAndGet();
            if (!container.provisioned) {
                machines.discard(container);
            } else if (vm.isPresent()) {
                container.missingSince = null;
                apply(container, vm.get());
            } else if (container.missingSince == null) {
                container.missingSince = Instant.now();
                ended(container, Transitions.KILLED, "its VM " + container.vm + " was removed", false);
            } else if (container.missingSince.plus(MISSING).isBefore(Instant.now())) {
                transitions.forget(container, false);
            }
        } finally {
            container.lock.unlock();
        }
    }

    private void apply(Container container, JsonNode details) throws IOException {
        Vms.Vm vm = ApiClient.read(details, Vms.Vm.class);
        Vms.Vm before = container.report;
        container.report = vm;
        if (details.path("held").asBoolean()) {
            guests.endIfIdle(container);
        } else if (vm.state().equals("lost")) {
            ended(container, LOST, vm.reason(), container.hasRestartPolicy());
        } else if (StoppedStates.has(vm.state()) && vm.operation() == null) {
            ended(
                    container,
                    Objects.requireNonNullElse(vm.exitCode(), Transitions.KILLED),
                    vm.state().equals("failed") ? vm.reason() : "",
                    details.path("restartPending").asBoolean());
            if (container.status == Container.Status.exited
                    && container.removesItself()
                    && (container.followers.get() == 0
                            || Instant.parse(container.finishedAt)
                                    .plus(LAST_READ)
                                    .isBefore(Instant.now()))) {
                transitions.removeQuietly(container);
            }
        } else if (vm.state().matches("running|paused|sleeping")
                && (container.active() || (container.heldSince == null && vm.exitCode() == null))) {
            runs(
                    container,
                    vm,
                    before == null ? vm : before,
                    details.path("lastExitCode").asInt(Transitions.KILLED));
        }
    }

    private void ended(Container container, int code, String error, boolean restarts) throws IOException {
        container.heldSince = null;
        if (container.active() && !(restarts && container.status == Container.Status.restarting)) {
            container.error = error;
            transitions.exited(container, code, restarts);
        }
    }

    private void runs(Container container, Vms.Vm vm, Vms.Vm before, int lastExitCode) throws IOException {
        if (container.status == Container.Status.running && restarts(vm) > restarts(before)) {
            transitions.exited(container, lastExitCode, true); // The exit fell between two polls.
        }
        reopenPorts(container);
        if (!container.active() || container.status == Container.Status.restarting) {
            transitions.started(container, Instant.now());
        }
        container.status = vm.state().equals("paused") ? Container.Status.paused : Container.Status.running;
        String health = Objects.requireNonNullElse(vm.health(), "");
        if (health.matches("(un)?healthy") && !health.equals(container.announcedHealth)) {
            containers.announce(container, "health_status: " + health);
        }
        container.announcedHealth = health;
    }

    /** For a container that ran before this gateway, or that someone has started with {@code stardust}. */
    private void reopenPorts(Container container) {
        if (container.listener != null) {
            return;
        }
        try {
            PortRelay relay = PortRelay.bind(
                    client,
                    container,
                    container.lastPorts.isEmpty() ? PortRelay.wantedBy(container) : container.lastPorts);

            container.error = "";
            relay.open();
        } catch (IOException e) {
            container.error = e.getMessage();
            container.ports = List.of();
        }
    }
}
