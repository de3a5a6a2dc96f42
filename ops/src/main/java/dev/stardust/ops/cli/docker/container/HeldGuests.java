package dev.stardust.ops.cli.docker.container;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.regex.Pattern;

/** Boots the guests of containers without their commands, for a start or a copy. The caller holds the container's lock. */
record HeldGuests(ApiClient client, Containers containers, Machines machines, StagedFiles files) {
    /** A client's copy is several requests, which should share one boot of a stopped guest. */
    private static final Duration LINGER = Duration.ofSeconds(3);

    private static final Pattern SYSTEM_ERROR = Pattern.compile("(?<=cannot start .{1,4096}): [A-Z][a-z ]+$");

    GuestFiles hold(Container container) throws IOException {
        GuestFiles guest = new GuestFiles(client, container.vm);
        if (container.heldSince == null) {
            freeVolumes(container);
            try {
                boot(container, guest);
            } catch (CliException e) {
                if (e.exitCode() == CliException.CONFLICT) {
                    requireFreeVolumes(container);
                }
                throw e;
            }
        }
        container.heldSince = Instant.now();
        return guest;
    }

    private void boot(Container container, GuestFiles guest) throws IOException {
        if (container.provisioned) {
            machines.startHeld(container.vm);
            files.unpack(container, guest, false);
        } else {
            machines.provision(container, () -> {
                machines.create(container);
                files.unpack(container, guest, true);
            });
        }
    }

    /** Reports a conflict with Docker's names, which the node does not know. */
    private void requireFreeVolumes(Container container) {
        for (Container other : containers.all()) {
            for (String volume : container.volumes()) {
                if (other.active()
                        && other.volumes().contains(volume)
                        && (other.writesTo(volume) || container.writesTo(volume))) {
                    throw DockerException.conflict("the volume " + volume + " is in use by the container " + other.name
                            + ", and a volume has either one writer or several readers: run 'docker stop " + other.name
                            + "' first");
                }
            }
        }
    }

    /** A volume has only one writer, and a client does not know that a copy has left a guest running. */
    private void freeVolumes(Container container) {
        for (Container other : container.volumes().isEmpty() ? List.<Container>of() : containers.all()) {
            if (!other.id.equals(container.id)
                    && !Collections.disjoint(other.volumes(), container.volumes())
                    && other.lock.tryLock()) {
                try {
                    if (other.heldSince != null) {
                        end(other);
                    }
                } finally {
                    other.lock.unlock();
                }
            }
        }
    }

    void release(Container container) {
        container.heldSince = null;
        try {
            client.ask(Vms.RELEASE, null, container.vm);
        } catch (CliException e) {
            throw new DockerException(DockerException.of(e).status(), inGoSpelling(Causes.text(e)));
        }
    }

    /** The docker command derives its exit code, 126 or 127, from Go's spelling of the system's error. */
    private static String inGoSpelling(String text) {
        return SYSTEM_ERROR.matcher(text).replaceFirst(found -> found.group().toLowerCase(Locale.ROOT));
    }

    /** Stops a held guest that nobody has used for a while. */
    void endIfIdle(Container container) {
        if (container.heldSince == null || container.heldSince.plus(LINGER).isBefore(Instant.now())) {
            end(container);
        }
    }

    private void end(Container container) {
        machines.stop(container.vm, 0);
        container.heldSince = null;
    }
}
