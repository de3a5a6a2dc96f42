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
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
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

    /** For this long after a removal, the capacity is left to the starts that the cluster has refused. */
    private static final long YIELD_NS = TimeUnit.SECONDS.toNanos(5);

    /** A running VM, and the path to its ports. */
    record Spare(String vm, PortForwarder forwarder) {}

    private final Scope scope;
    private final Machines machines;
    private final Lane lane = Background.shared().lane("docker-spare", Lane.UNLIMITED);

    /** Completes with empty if the VM did not start. Guarded by this. */
    private final Map<String, CompletableFuture<Optional<Spare>>> spares = new HashMap<>();

    /** Held while spares are removed, so that a refused start can wait for their capacity. */
    private final Object removals = new Object();

    private volatile long yieldsUntilNs = lane.nowNs();

    Spares(Scope scope, Machines machines) {
        this.scope = scope;
        this.machines = machines;
    }

    /** Starts a spare after a delay, unless the key has one. */
    void replenish(String key, ObjectNode request) {
        lane.after(DELAY_MS, () -> {
            CompletableFuture<Optional<Spare>> slot = new CompletableFuture<>();
            if (reserve(key, slot)) {
                Optional<Spare> spare = start(request);
                slot.complete(spare);
                lane.after(spare.isPresent() ? IDLE_MS : 0, () -> remove(slot::equals));
            }
        });
    }

    private synchronized boolean reserve(String key, CompletableFuture<Optional<Spare>> slot) {
        return !lane.isShutdown() && !yields() && spares.size() < MAX_SPARES && spares.putIfAbsent(key, slot) == null;
    }

    private boolean yields() {
        return lane.nowNs() - yieldsUntilNs < 0;
    }

    private Optional<Spare> start(ObjectNode request) {
        String vm = scope.name("copy-", Scope.newId().substring(0, 8));
        PortForwarder forwarder = null;
        try {
            request.put("name", vm).putObject("labels").put("docker", "spare");
            machines.runIfItFits(request);
            forwarder = PortRelay.connect(scope.client(), vm);
            scope.client().ask(Vms.PAUSE, null, vm);
            return Optional.of(new Spare(vm, forwarder));
        } catch (IOException | RuntimeException e) {
            LOG.info("cannot start the spare VM {}: {}", vm, Causes.text(e));
            discard(new Spare(vm, forwarder));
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
            String state = scope.client().ask(Vms.GET, null, spare.vm()).vm().state();
            if (!state.equals("paused")) { // Someone may have changed its data.
                throw new CliException(CliException.CONFLICT, "it is " + state + " instead of paused");
            }
            scope.client().ask(Vms.UNPAUSE, null, spare.vm());
            return true;
        } catch (CliException e) {
            LOG.info("cannot use the spare VM {}: {}", spare.vm(), e.getMessage());
            discard(spare);
            return false;
        }
    }

    /** Removes all spares, and returns whether this or another recent removal has freed capacity. */
    boolean removeAll() {
        remove(slot -> true);
        return yields();
    }

    private void remove(Predicate<CompletableFuture<Optional<Spare>>> selected) {
        synchronized (removals) {
            List<CompletableFuture<Optional<Spare>>> slots;
            synchronized (this) {
                slots = spares.values().stream().filter(selected).toList();
                spares.values().removeIf(selected);
            }
            for (CompletableFuture<Optional<Spare>> slot : slots) {
                slot.join().ifPresent(spare -> {
                    discard(spare);
                    yieldsUntilNs = lane.nowNs() + YIELD_NS;
                });
            }
        }
    }

    private void discard(Spare spare) {
        PortForwarder forwarder = spare.forwarder();
        try (forwarder) {
            machines.remove(spare.vm());
        } catch (IOException | CliException e) {
            LOG.info("cannot remove VM {}, which will expire: {}", spare.vm(), e.getMessage());
        }
    }

    void close() {
        lane.shutdown();
        remove(slot -> true);
    }
}
