package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.support.StoppedStates;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts, stops and removes containers, and applies the reports of their VMs to their state. */
final class Lifecycle {
    private static final Logger LOG = LoggerFactory.getLogger(Lifecycle.class);
    private static final int KILLED = 137;
    private static final int MAX_GRACE_S = 86_400;
    private static final Pattern SYSTEM_ERROR = Pattern.compile(": [A-Z][a-z ]+$");

    /** A client's copy is several requests, which should share one boot of a stopped guest. */
    private static final Duration HOLD = Duration.ofSeconds(3);

    private static final RetryPolicy EXIT_WAIT =
            RetryPolicy.everyMs(15).growing(1.2, Duration.ofMillis(200)).withinSeconds(30);

    private final ApiClient client;
    private final Containers containers;
    private final Machines machines;
    private final StagedFiles files;
    private final WarmStarts warm;
    private final DockerVolumes volumes;

    Lifecycle(
            ApiClient client,
            Containers containers,
            Machines machines,
            StagedFiles files,
            WarmStarts warm,
            DockerVolumes volumes) {
        this.client = client;
        this.containers = containers;
        this.machines = machines;
        this.files = files;
        this.warm = warm;
        this.volumes = volumes;
    }

    /** In Docker, a negative time means no limit. */
    static int graceS(int seconds) {
        return seconds < 0 ? MAX_GRACE_S : Math.min(seconds, MAX_GRACE_S);
    }

    /** Does nothing for a container that is running. */
    void start(Container container) throws IOException {
        start(container, () -> {
            PortRelay relay = new PortRelay(client, container.vm, PortRelay.wantedBy(container));
            container.listener = relay;
            container.ports = relay.ports();
            boolean first = !container.hasVm;
            if (!first && container.status == Container.Status.created) {
                warm.record(container, "cold", "a client accessed its files before its start");
            }
            if (!first || !warm.resume(container)) {
                hold(container);
                while (!container.attachments.isEmpty()) {
                    Attachments.connect(client, container, container.attachments.remove(0));
                }
                release(container);
            }
            relay.open();
        });
    }

    private static String inGoSpelling(String text) {
        return SYSTEM_ERROR.matcher(text).replaceFirst(found -> found.group().toLowerCase(Locale.ROOT));
    }

    private void release(Container container) {
        container.heldSince = null;
        try {
            client.ask(Vms.RELEASE, null, container.vm);
        } catch (CliException e) {
            // The docker command derives its exit code, 126 or 127, from Go's spelling of the system's error.
            throw new DockerException(DockerException.of(e).status(), inGoSpelling(Causes.text(e)));
        }
    }

    /** @param launch starts the container's command, and opens its ports */
    void start(Container container, Containers.Step launch) throws IOException {
        containers.locked(container, () -> {
            if (container.active()) {
                return;
            }
            String now = Instant.now().toString();
            try {
                launch.run();
            } catch (IOException | RuntimeException e) {
                closePorts(container);
                container.error = Causes.text(e);
                dismissAttachments(container);
                if (container.removesItself()) {
                    container.exitCode = GuestSessions.OWN_FAILURE;
                    Background.shared().run("docker-remove", () -> removeQuietly(container));
                }
                throw e;
            }
            container.report = null;
            started(container, now);
        });
    }

    private void started(Container container, String time) {
        container.exitCode = 0;
        container.error = "";
        container.startedAt = time;
        container.status = Container.Status.running;
        containers.save(container);
        containers.announce(container, "start");
    }

    /** Boots the guest of a container that is not running, without its command. The caller holds the lock. */
    GuestFiles hold(Container container) throws IOException {
        GuestFiles guest = new GuestFiles(client, container.vm);
        if (container.heldSince == null) {
            if (container.hasVm) {
                client.askWith(Vms.HOLD + "=true", Vms.START, null, container.vm);
                container.heldSince = Instant.now();
                files.unpack(container, guest, false);
            } else {
                create(container, guest);
            }
        }
        container.heldSince = Instant.now();
        return guest;
    }

    /** The record comes first, so that a gateway that is killed meanwhile loses no VM. */
    private void create(Container container, GuestFiles guest) throws IOException {
        container.hasVm = true;
        containers.save(container);
        try {
            machines.create(container);
            files.unpack(container, guest, true);
        } catch (IOException | RuntimeException e) {
            try {
                machines.remove(container.vm);
            } catch (CliException later) {
                e.addSuppressed(later);
            }
            container.hasVm = false;
            containers.save(container);
            throw e;
        }
    }

    /** Takes no lock while the command has time to exit, so that a kill or a removal can interrupt it. */
    void stop(Container container, String signal, int seconds) throws IOException {
        containers.locked(container, () -> {});
        if (!container.active()) {
            return;
        }
        if (container.runsCleaner()) {
            containers.locked(container, () -> exited(container, 0));
            return;
        }
        if (!signal.isEmpty()) {
            signal(container, signal);
            awaitExit(
                    container,
                    EXIT_WAIT.withinSeconds(
                            seconds < 0 ? container.config.path("StopTimeout").asInt(10) : seconds));
        }
        try {
            if (container.active()) {
                machines.stop(container.vm, signal.isEmpty() ? seconds : 0);
            }
        } catch (CliException e) {
            refresh(container);
            if (container.active()) {
                throw e;
            }
        }
        if (!awaitExit(container)) {
            throw new DockerException(
                    500,
                    "container " + container.name + " has not stopped: see 'stardust explain " + container.vm + "'");
        }
        containers.announce(container, "stop");
    }

    void kill(Container container, String signal) throws IOException {
        if (!container.active()) {
            throw DockerException.conflict(
                    "cannot kill container: " + container.name + ": container " + container.id + " is not running");
        }
        containers.announce(container, "kill");
        if (!signal.matches("(?i)|(SIG)?KILL|9")) {
            signal(container, signal);
        } else if (container.status != Container.Status.running
                || container.runsCleaner()
                || container.hasRestartPolicy()) {
            stop(container, "", 0); // The restart policy would undo a signal.
        } else {
            stop(container, "KILL", (int) TimeUnit.MINUTES.toSeconds(1));
        }
    }

    private void signal(Container container, String signal) {
        client.ask(Guests.SIGNAL, new Guests.Signal(signal), container.vm);
    }

    void setPaused(Container container, boolean paused) throws IOException {
        containers.locked(container, () -> {
            if (paused) {
                container.requireRunning();
            } else if (container.status != Container.Status.paused) {
                throw DockerException.conflict("Container " + container.id + " is not paused");
            }
            client.ask(paused ? Vms.PAUSE : Vms.UNPAUSE, null, container.vm);
            container.status = paused ? Container.Status.paused : Container.Status.running;
            containers.announce(container, paused ? "pause" : "unpause");
        });
    }

    void remove(Container container, boolean force, boolean withVolumes) throws IOException {
        containers.locked(container, () -> {
            if (container.active() && !force) {
                throw DockerException.conflict("cannot remove container \"/" + container.name + "\": container is "
                        + container.status + ": stop the container before removing or force remove");
            }
            if (container.hasVm) {
                machines.remove(container.vm);
            }
            forget(container, withVolumes);
        });
    }

    /** Removes a container with its anonymous volumes, unless that has happened already. */
    void removeQuietly(Container container) {
        try {
            remove(container, true, true);
        } catch (IOException | RuntimeException e) {
            if (!container.removal.isDone()) {
                LOG.warn("cannot remove container {}: {}", container.name, Causes.text(e));
            }
        }
    }

    private void forget(Container container, boolean withVolumes) throws IOException {
        if (container.active()) {
            exited(container, KILLED);
        }
        containers.forget(container);
        try {
            dismissAttachments(container);
            files.delete(container);
            warm.forget(container);
            if (withVolumes) {
                volumes.removeAnonymous(container);
            }
        } finally {
            containers.announce(container, "destroy");
            container.nextExit.complete(container.exitCode);
            container.removal.complete(container.exitCode);
        }
    }

    private static void dismissAttachments(Container container) {
        container.attachments.forEach(attachment -> attachment.cancel(false));
        container.attachments.clear();
    }

    private void exited(Container container, int code) throws IOException {
        closePorts(container);
        container.exitCode = code;
        container.finishedAt = Instant.now().toString();
        container.status = Container.Status.exited;
        containers.save(container);
        containers.announce(container, "die");
        CompletableFuture<Integer> waiting = container.nextExit;
        container.nextExit = new CompletableFuture<>();
        waiting.complete(code);
    }

    static void closePorts(Container container) throws IOException {
        container.ports = List.of();
        if (container.listener != null) {
            container.listener.close();
            container.listener = null;
        }
    }

    /** Waits until the current run of the container has ended, and returns false if it has not. */
    boolean awaitExit(Container container) throws IOException {
        return awaitExit(container, EXIT_WAIT);
    }

    private boolean awaitExit(Container container, RetryPolicy policy) throws IOException {
        CompletableFuture<Integer> exit = container.nextExit;
        return policy.await(() -> {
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
            if (operations == container.operations.get() && !container.removal.isDone()) {
                container.operations.incrementAndGet();
                if (vm.isPresent()) {
                    apply(container, vm.get());
                } else {
                    machines.remove(container.vm); // Ends its renewals.
                    forget(container, false);
                }
            }
        } finally {
            container.lock.unlock();
        }
    }

    private void apply(Container container, JsonNode details) throws IOException {
        Vms.Vm vm = ApiClient.read(details, Vms.Vm.class);
        Vms.Vm before = container.report;
        container.report = vm;
        boolean rests = StoppedStates.has(vm.state());
        if (details.path("held").asBoolean()) {
            if (container.heldSince == null || container.heldSince.plus(HOLD).isBefore(Instant.now())) {
                machines.stop(container.vm, 0);
                container.heldSince = null;
            }
        } else if (rests && vm.operation() == null) {
            container.heldSince = null;
            if (container.active() && details.path("restartPending").asBoolean()) {
                container.exitCode = Objects.requireNonNullElse(vm.exitCode(), KILLED);
                container.status = Container.Status.restarting;
            } else if (container.active()) {
                container.error = vm.state().equals("failed") ? vm.reason() : "";
                exited(container, Objects.requireNonNullElse(vm.exitCode(), KILLED));
            }
            if (container.status == Container.Status.exited && container.removesItself()) {
                removeQuietly(container);
            }
        } else if (vm.state().matches("running|paused|sleeping")
                && (container.active() || (container.heldSince == null && vm.exitCode() == null))) {
            reopenPorts(container);
            if (!container.active() || container.status == Container.Status.restarting) {
                started(container, Instant.now().toString());
            }
            container.status = vm.state().equals("paused") ? Container.Status.paused : Container.Status.running;
            if (vm.health() != null
                    && vm.health().matches("(un)?healthy")
                    && (before == null || !vm.health().equals(before.health()))) {
                containers.announce(container, "health_status: " + vm.health());
            }
        }
    }

    /** For a container that ran before this gateway, or that someone has started with {@code stardust}. */
    private void reopenPorts(Container container) {
        if (container.listener != null) {
            return;
        }
        try {
            PortRelay relay = new PortRelay(
                    client, container.vm, container.ports.isEmpty() ? PortRelay.wantedBy(container) : container.ports);
            container.listener = relay;
            container.ports = relay.ports();
            container.error = "";
            relay.open();
        } catch (IOException e) {
            container.error = e.getMessage();
            container.ports = List.of();
        }
    }
}
