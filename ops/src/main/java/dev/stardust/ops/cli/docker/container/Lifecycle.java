package dev.stardust.ops.cli.docker.container;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.time.Instant;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts, stops and pauses containers. */
record Lifecycle(
        ApiClient client,
        Containers containers,
        Machines machines,
        HeldGuests guests,
        WarmStarts warm,
        Transitions transitions,
        Monitor monitor) {
    private static final Logger LOG = LoggerFactory.getLogger(Lifecycle.class);
    private static final int MAX_GRACE_S = 86_400;
    private static final int DEFAULT_GRACE_S = 10;

    /** In Docker, a negative time means no limit. */
    static int graceS(int seconds) {
        return seconds < 0 ? MAX_GRACE_S : Math.min(seconds, MAX_GRACE_S);
    }

    /** Does nothing for a container that is running. */
    void start(Container container) throws IOException {
        start(container, () -> {
            PortRelay relay = PortRelay.bind(client, container, PortRelay.wantedBy(container));
            if (container.provisioned && container.status == Container.Status.created) {
                warm.record(container, "cold", "a client accessed its files before its start");
            }
            if (container.provisioned || !warm.resume(container, relay)) {
                guests.hold(container);
                while (!container.attachments.isEmpty()) {
                    Attachments.connect(client, container, container.attachments.remove(0));
                }
                guests.release(container);
            }
            relay.open();
        });
    }

    /** @param launch starts the container's command, and opens its ports */
    void start(Container container, Containers.Step launch) throws IOException {
        containers.locked(container, () -> {
            if (container.active()) {
                return;
            }
            Instant now = Instant.now();
            try {
                launch.run();
            } catch (IOException | RuntimeException e) {
                Transitions.closePorts(container);
                container.error = Causes.text(e);
                Transitions.dismissAttachments(container);
                if (container.removesItself()) {
                    container.exitCode = GuestSessions.OWN_FAILURE;
                    Background.shared().run("docker-remove", () -> transitions.removeQuietly(container));
                }
                throw e;
            }
            container.report = null;
            transitions.started(container, now);
        });
    }

    /**
     * Takes no lock while the command has time to exit, so that a kill or a removal can interrupt it.
     *
     * @param signal empty for the container's stop signal
     * @param seconds negative for the container's stop timeout
     */
    void stop(Container container, String signal, int seconds) throws IOException {
        containers.locked(container, () -> {
            if (container.runsCleaner() && container.active()) {
                transitions.exited(container, 0, false);
            }
        });
        if (!container.active()) {
            return;
        }
        if (!signal.isEmpty()) {
            signalAndWait(
                    container,
                    signal,
                    seconds < 0 ? graceS(container.config.path("StopTimeout").asInt(DEFAULT_GRACE_S)) : seconds);
        }
        try {
            if (container.active()) {
                machines.stop(container.vm, signal.isEmpty() ? seconds : 0);
            }
        } catch (CliException e) {
            monitor.refresh(container);
            if (container.active()) {
                throw e;
            }
        }
        if (!monitor.awaitExit(container)) {
            throw new DockerException(
                    500,
                    "container " + container.name + " has not stopped: see 'stardust explain " + container.vm + "'");
        }
        containers.announce(container, "stop");
    }

    private void signalAndWait(Container container, String signal, int seconds) throws IOException {
        try {
            signal(container, signal);
            monitor.awaitExit(container, seconds);
        } catch (CliException e) {
            if (e.isPermanent()) {
                throw e;
            }
            LOG.info("cannot signal container {}, so its guest is stopped: {}", container.name, e.getMessage());
        }
    }

    void kill(Container container, String signal) throws IOException {
        if (!container.active()) {
            throw DockerException.conflict(
                    "cannot kill container: " + container.name + ": container " + container.id + " is not running");
        }
        containers.announce(container, "kill");
        if (!signal.matches("(?i)|(SIG)?KILL|9")) {
            signal(container, signal);
        } else if (container.status != Container.Status.running || container.hasRestartPolicy()) {
            stop(container, "", 0); // The restart policy would undo a signal.
        } else {
            stop(container, "KILL", DEFAULT_GRACE_S);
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
}
