package dev.stardust.vm.memory.persistent;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.save.BootState;
import dev.stardust.vm.worker.save.MemoryOps;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Records the saves of one run of a VM in the cluster state, and replicates them if the VM asks for that. It retries
 * until it succeeds or is closed. Thread-safe.
 */
final class SaveRecorder {

    final RemoteMachine machine;

    private final MemoryHost host;
    private final ResolvedSpec vm;
    private final Executor threads;
    private final AtomicBoolean due = new AtomicBoolean();
    private final AtomicReference<MemoryOps.Report> latest = new AtomicReference<>();
    private volatile boolean stopped;
    private volatile boolean closed;
    private volatile String problem = "";

    /** Guarded by this. */
    private long recorded;

    SaveRecorder(MemoryHost host, ResolvedSpec vm, RemoteMachine machine, Executor threads) {
        this.host = host;
        this.vm = vm;
        this.machine = machine;
        this.threads = threads;
    }

    /** Sends the worker a request, and notes the save that it reports. Blocks. */
    MemoryOps.Report ask(String operation) {
        MemoryOps.Report report = MemoryHost.ask(machine, operation, Map.of());
        MemoryOps.Report before = note(report);
        if (!report.problem().isEmpty() && (before == null || before.problem().isEmpty())) {
            host.events().addForVm(vm.name(), vm.id(), report.problem());
        }
        return report;
    }

    /** Notes a report, and returns the previous one or null. */
    MemoryOps.Report note(MemoryOps.Report report) {
        return latest.getAndUpdate(
                old -> old != null && old.state().sequence() > report.state().sequence() ? old : report);
    }

    Optional<MemoryOps.Report> latest() {
        return Optional.ofNullable(latest.get());
    }

    long sequence() {
        return latest().map(report -> report.state().sequence()).orElse(0L);
    }

    /** Returns why the last save is not written, recorded or replicated; otherwise an empty string. */
    String problem() {
        return latest().map(MemoryOps.Report::problem)
                .filter(text -> !text.isEmpty())
                .orElse(problem);
    }

    /** Notes that the machine makes no more saves. */
    void stop() {
        stopped = true;
    }

    boolean isStopped() {
        return stopped;
    }

    void close() {
        closed = true;
    }

    /** Fetches and records the worker's last save in the background. */
    void schedule() {
        if (!closed && due.compareAndSet(false, true)) {
            threads.execute(this::catchUp);
        }
    }

    private synchronized void catchUp() {
        due.set(false);
        try {
            if (!stopped) {
                ask(MemoryOps.STATUS);
            }
            record();
        } catch (IOException | RuntimeException e) {
            Background.shared().after("memory-saves", RetryPolicy.STEADY.delayMs(), this::schedule);
        }
    }

    /** Records and replicates the last reported save. Blocks. */
    synchronized void record() throws IOException {
        long sequence = sequence();
        if (closed || sequence <= recorded) {
            return;
        }
        try {
            MemoryEntry entry =
                    host.update(vm, known -> required(known).saved(new MemoryEntry.Head(host.id(), sequence)));
            if (vm.extras().persistentMemory().replicated()
                    && latest.get().state().boot().kind() != BootState.Kind.WITHHELD) {
                replicate(entry, sequence);
            }
            problem = "";
        } catch (IOException | RuntimeException e) {
            problem = "the last save of the persistent memory is known only on this host: " + Causes.text(e);
            throw new IOException(problem, e);
        }
        if (!stopped) {
            MemoryHost.ask(machine, MemoryOps.CONFIRM, new MemoryOps.Value(sequence));
        }
        recorded = sequence;
    }

    private MemoryEntry required(MemoryEntry entry) {
        if (entry == null) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "the cluster state has lost the key of VM " + vm.name()
                            + ". Copy its data out of /run/persistent before it stops");
        }
        return entry;
    }

    private void replicate(MemoryEntry entry, long sequence) throws IOException {
        host.holdingChunks(() -> {
            StoredSave copy = host.store(vm, entry, sequence, host.chunks().tier());
            // The VM may have started again meanwhile, with other regions.
            return host.update(
                    vm,
                    known -> Math.max(required(known).sequence(), copy.sequence()) >> MemoryStart.RUN_SHIFT
                                    == sequence >> MemoryStart.RUN_SHIFT
                            ? known.withReplica(copy)
                            : known);
        });
    }
}
