package dev.stardust.vm.worker.client;

import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps dedicated workers ready whose VMs are not known yet, because a JVM takes longer to start than a saved guest. A
 * spare worker is handed out once. A host has spares only of the kinds that it has needed recently or that the cluster
 * uses, so a host without such VMs pays nothing. Used only on the {@link Workers} thread.
 */
final class SpareWorkers {
    private static final Logger LOG = LoggerFactory.getLogger(Workers.class);

    /** Kept small, because the scheduler does not account for the memory of spare workers. */
    static final int MAX_SPARES = 2;

    /** How long a host keeps a spare after the last start of its kind. */
    static final Duration LIFE = Duration.ofMinutes(10);

    /** How long a guest that has started to run has the CPUs for its first work, before its spare is replaced. */
    static final Duration HEAD_START = Duration.ofMillis(1_200);

    /** After a start within this time of another, the next is as likely to follow soon, and a head start would delay it. */
    static final Duration REPEAT = Duration.ofSeconds(2);

    /** A guest that waits for its memory, as in a migration, delays new spares for at most this long. */
    static final Duration MAX_DELAY = Duration.ofSeconds(30);

    /** Longer than the interval at which a host that is short of memory drops its caches. */
    static final Duration PRESSURE_PAUSE = Duration.ofMinutes(1);

    /** The processes of spare workers. */
    interface Processes {
        WorkerSlot spawn(SpareKind kind);

        void shutDown(WorkerSlot slot);

        /** Whether the worker is alive, and has the environment that a new worker would get. */
        boolean isUsable(WorkerSlot slot);

        /** Returns the system files that the sandbox of a new worker names. */
        List<Path> systemFiles(SpareKind kind) throws IOException;
    }

    /** Runs a task later, on the thread of its caller. */
    @FunctionalInterface
    interface Timer {
        void after(Duration delay, Runnable task);
    }

    /** @param files the identity of each system file when the worker started */
    private record Spare(WorkerSlot slot, Map<Path, Object> files) {}

    /** One use of a kind. Compared by identity, so that its expiry leaves a later use alone. */
    private static final class Use {
        final SpareKind kind;

        Use(SpareKind kind) {
            this.kind = kind;
        }
    }

    private final Processes processes;
    private final Timer timer;
    private final Map<SpareKind, Spare> spares = new HashMap<>();

    /** The newest use comes first. */
    private final Deque<Use> recent = new ArrayDeque<>();

    /** The workers whose guests would have to share the CPUs with a starting spare. */
    private final Set<WorkerSlot> starting = new HashSet<>();

    private List<SpareKind> standing = List.of();
    private int recentStarts;
    private int pressurePauses;
    private boolean closed;

    SpareWorkers(Processes processes, Timer timer) {
        this.processes = processes;
        this.timer = timer;
    }

    /** Hands out the spare of a kind, which may still be starting. */
    Optional<WorkerSlot> take(SpareKind kind) {
        Spare spare = spares.remove(kind);
        if (spare == null) {
            return Optional.empty();
        }
        // A Landlock rule stays with a replaced file, such as the QEMU from before a package upgrade.
        if (processes.isUsable(spare.slot) && spare.files.equals(identities(List.copyOf(spare.files.keySet())))) {
            return Optional.of(spare.slot);
        }
        processes.shutDown(spare.slot);
        return Optional.empty();
    }

    /** Starts the next spare of a kind once the guest in that worker has had its head start, or the worker has exited. */
    void replaceAfter(WorkerSlot slot, SpareKind kind) {
        use(kind);
        starting.add(slot);
        Runnable replace = () -> {
            if (starting.remove(slot)) {
                reconcile();
            }
        };
        boolean repeats = recentStarts++ > 0;
        timer.after(REPEAT, () -> recentStarts--);
        var unused = slot.running.thenRun(repeats ? replace : () -> timer.after(HEAD_START, replace));
        unused = slot.gone.thenRun(replace);
        timer.after(MAX_DELAY, replace);
    }

    /** Starts a spare now, for a VM that is about to be created. */
    void expect(SpareKind kind) {
        use(kind);
        shutDownUnwanted();
        startIfMissing(kind);
    }

    /** Sets the kinds that get a spare without a recent use, the most important first. */
    void keep(List<SpareKind> kinds) {
        if (!kinds.equals(standing)) {
            standing = List.copyOf(kinds);
            reconcile();
        }
    }

    /** Frees the memory of all spares, and starts none for a while. */
    void drop() {
        pressurePauses++;
        shutDownUnwanted();
        timer.after(PRESSURE_PAUSE, () -> {
            pressurePauses--;
            reconcile();
        });
    }

    /** Starts no more spares. The caller shuts the idle workers down. */
    void close() {
        closed = true;
        spares.clear();
    }

    private void use(SpareKind kind) {
        Use use = new Use(kind);
        recent.removeIf(earlier -> earlier.kind.equals(kind));
        recent.addFirst(use);
        if (recent.size() > MAX_SPARES) {
            recent.removeLast();
        }
        timer.after(LIFE, () -> {
            if (recent.remove(use)) {
                reconcile();
            }
        });
    }

    private List<SpareKind> wanted() {
        return Stream.concat(recent.stream().map(use -> use.kind), standing.stream())
                .distinct()
                .limit(closed || pressurePauses > 0 ? 0 : MAX_SPARES)
                .toList();
    }

    private void reconcile() {
        shutDownUnwanted();
        if (starting.isEmpty()) {
            wanted().forEach(this::startIfMissing);
        }
    }

    private void shutDownUnwanted() {
        List<SpareKind> wanted = wanted();
        for (SpareKind kind : List.copyOf(spares.keySet())) {
            if (!wanted.contains(kind) || spares.get(kind).slot.gone.isDone()) {
                processes.shutDown(spares.remove(kind).slot);
            }
        }
    }

    private void startIfMissing(SpareKind kind) {
        if (spares.containsKey(kind) || !wanted().contains(kind)) {
            return;
        }
        try {
            Map<Path, Object> files = identities(processes.systemFiles(kind));
            spares.put(kind, new Spare(processes.spawn(kind), files));
        } catch (IOException | WorkerException e) {
            LOG.warn("cannot start a spare worker: {}", e.getMessage());
        }
    }

    private static Map<Path, Object> identities(List<Path> files) {
        Map<Path, Object> identities = new HashMap<>();
        for (Path file : files) {
            try {
                identities.put(
                        file,
                        Files.readAttributes(file, BasicFileAttributes.class).fileKey());
            } catch (IOException missing) {
                identities.put(file, null);
            }
        }
        return identities;
    }
}
