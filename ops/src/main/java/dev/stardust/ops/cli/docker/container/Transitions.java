package dev.stardust.ops.cli.docker.container;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.cli.docker.http.DockerException;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Changes the state of containers, and informs the clients that wait. Apart from a removal, the caller holds the lock. */
record Transitions(
        Containers containers, Machines machines, StagedFiles files, WarmStarts warm, DockerVolumes volumes) {
    static final int KILLED = 137;

    private static final Logger LOG = LoggerFactory.getLogger(Transitions.class);

    void started(Container container, Instant time) {
        container.exitCode = 0;
        container.error = "";
        container.announcedHealth = null;
        container.startedAt = time.toString();
        container.status = Container.Status.running;
        containers.save(container);
        containers.announce(container, "start");
    }

    /** @param restarts whether the restart policy will start the container again, so that it keeps its ports */
    void exited(Container container, int code, boolean restarts) throws IOException {
        if (!restarts) {
            closePorts(container);
        }
        boolean announced = container.status == Container.Status.restarting;
        container.exitCode = code;
        container.finishedAt = Instant.now().toString();
        container.status = restarts ? Container.Status.restarting : Container.Status.exited;
        containers.save(container);
        if (!announced) {
            containers.announce(container, "die");
        }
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

    static void dismissAttachments(Container container) {
        container.attachments.forEach(attachment -> attachment.cancel(false));
        container.attachments.clear();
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

    /** Removes a container whose VM is gone. */
    void forget(Container container, boolean withVolumes) throws IOException {
        if (container.active()) {
            exited(container, KILLED, false);
        }
        containers.forget(container);
        try {
            machines.endRenewals(container.vm);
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
}
