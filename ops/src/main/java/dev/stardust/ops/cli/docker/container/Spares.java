package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.tools.ssh.PortForwarder;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Copies of snapshots that have been resumed in advance, and are paused until the next test needs one. Each has a time to
 * live, and is given to one container only. Thread-safe.
 */
final class Spares {
    private static final Logger LOG = LoggerFactory.getLogger(Spares.class);
    private static final int MAX_SPARES = 4;
    private static final long IDLE_MS = TimeUnit.MINUTES.toMillis(2);

    /** The copy that a test has just started gets the CPUs first. */
    private static final long DELAY_MS = 1_000;

    /** A running VM, and the path to its ports. */
    record Spare(String vm, PortForwarder forwarder) {}

    private final Scope scope;
    private final Machines machines;
    private final Lane lane = Background.shared().lane("docker-spare", Lane.UNLIMITED);

    /** Completes with empty if the VM did not start. Guarded by this. */
    private final Map<String, CompletableFuture<Optional<Spare>>> spares = new HashMap<>();

    Spares(Scope scope, Machines machines) {
        this.scope = scope;
        this.machines = machines;
    }

    /** Has a spare started with this request, unless there is one for the key already. */
    void replenish(String key, ObjectNode request) {
        lane.after(DELAY_MS, () -> {
            CompletableFuture<Optional<Spare>> slot = new CompletableFuture<>();
            if (reserve(key, slot)) {
                Optional<Spare> spare = start(request);
                slot.complete(spare);
                lane.after(spare.isPresent() ? IDLE_MS : 0, () -> {
                    if (release(key, slot)) {
                        spare.ifPresent(this::remove);
                    }
                });
            }
        });
    }

    private synchronized boolean reserve(String key, CompletableFuture<Optional<Spare>> slot) {
        return !lane.isShutdown() && spares.size() < MAX_SPARES && spares.putIfAbsent(key, slot) == null;
    }

    private synchronized boolean release(String key, CompletableFuture<Optional<Spare>> slot) {
        return spares.remove(key, slot);
    }

    private Optional<Spare> start(ObjectNode request) {
        String vm = scope.name("", Scope.newId().substring(0, Container.SHORT_ID));
        PortForwarder forwarder = null;
        try {
            machines.runIfItFits(request.put("name", vm));
            forwarder = PortRelay.connect(scope.client(), vm);
            scope.client().ask(Vms.PAUSE, null, vm);
            return Optional.of(new Spare(vm, forwarder));
        } catch (IOException | RuntimeException e) {
            LOG.info("cannot start the spare VM {}: {}", vm, Causes.text(e));
            remove(new Spare(vm, forwarder));
            return Optional.empty();
        }
    }

    /** Unpauses and returns the spare for a key. Waits if it is just starting. */
    Optional<Spare> take(String key) {
        CompletableFuture<Optional<Spare>> slot;
        synchronized (this) {
            slot = spares.remove(key);
        }
        return slot == null ? Optional.empty() : slot.join().filter(this::unpause);
    }

    private boolean unpause(Spare spare) {
        try {
            scope.client().ask(Vms.UNPAUSE, null, spare.vm());
            return true;
        } catch (CliException e) {
            LOG.info("cannot use the spare VM {}: {}", spare.vm(), e.getMessage());
            remove(spare);
            return false;
        }
    }

    /** Frees the capacity of all spares, and returns whether there were any. */
    boolean removeAll() {
        List<CompletableFuture<Optional<Spare>>> slots;
        synchronized (this) {
            slots = new ArrayList<>(spares.values());
            spares.clear();
        }
        slots.forEach(slot -> slot.join().ifPresent(this::remove));
        return !slots.isEmpty();
    }

    private void remove(Spare spare) {
        PortForwarder forwarder = spare.forwarder();
        try (forwarder) {
            machines.remove(spare.vm());
        } catch (IOException | CliException e) {
            LOG.info("cannot remove VM {}, which will expire: {}", spare.vm(), e.getMessage());
        }
    }

    void close() {
        lane.shutdown();
        var unused = removeAll();
    }
}
