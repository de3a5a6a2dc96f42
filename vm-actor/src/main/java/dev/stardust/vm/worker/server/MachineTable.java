package dev.stardust.vm.worker.server;

import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.MachineMarkers;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Tracks the machines of a worker. It keeps an empty marker file {@code vms/NAME@EPOCH} for each, so that the node can
 * tell which VMs were lost if the worker dies. The files need no fsync, because a power loss also ends the machines.
 */
final class MachineTable {
    private final Path directory;
    private final Map<String, HostedMachine> machines = new HashMap<>();
    private final Set<String> reserved = new HashSet<>();
    private boolean closed;

    MachineTable(Path workerDir) throws IOException {
        directory = workerDir.resolve(MachineMarkers.DIRECTORY);
        Files.createDirectories(directory);
    }

    /** Reserves a name for a machine that is about to be created. */
    synchronized void reserve(String vm) {
        if (closed) {
            throw new WorkerException(WorkerException.Code.CONFLICT, "the worker is shutting down");
        }
        if (machines.containsKey(vm) || !reserved.add(vm)) {
            throw new WorkerException(WorkerException.Code.CONFLICT, "VM " + vm + " is already in this worker");
        }
    }

    synchronized void releaseName(String vm) {
        reserved.remove(vm);
    }

    synchronized void add(HostedMachine machine) {
        mark(machine.name(), machine.epoch());
        machines.put(machine.name(), machine);
    }

    synchronized void remove(HostedMachine machine) {
        if (machines.remove(machine.name(), machine)) {
            unmark(machine.name(), machine.epoch());
        }
    }

    synchronized void place(HostedMachine machine, HostedMachine.Placement next) {
        HostedMachine.Placement before = machine.placement();
        machine.place(next);
        if (before.epoch() != next.epoch()) {
            mark(machine.name(), next.epoch());
            unmark(machine.name(), before.epoch());
        }
    }

    synchronized void rename(HostedMachine machine, CreateMachine next, long uptimeMs) {
        reserve(next.vm());
        releaseName(next.vm());
        remove(machine);
        machine.reassign(next, uptimeMs);
        add(machine);
    }

    /** Throws {@code NO_SUCH_VM}. */
    synchronized HostedMachine get(String vm) {
        HostedMachine machine = machines.get(vm);
        if (machine == null) {
            throw new WorkerException(WorkerException.Code.NO_SUCH_VM, "VM " + vm + " is not in this worker");
        }
        return machine;
    }

    /** Throws {@code NO_SUCH_VM}, or {@code CONFLICT} if the machine is there in another epoch. */
    HostedMachine get(String vm, long epoch) {
        HostedMachine machine = get(vm);
        if (machine.epoch() != epoch) {
            throw new WorkerException(
                    WorkerException.Code.CONFLICT,
                    "VM " + vm + " is in this worker at epoch " + machine.epoch() + ", not " + epoch);
        }
        return machine;
    }

    synchronized List<HostedMachine> all() {
        return List.copyOf(machines.values());
    }

    /**
     * Rejects new machines from now on, and returns the existing ones.
     *
     * @throws WorkerException {@code CONFLICT} if there are machines and {@code force} is false
     */
    synchronized List<HostedMachine> close(boolean force) {
        if (!force && !(machines.isEmpty() && reserved.isEmpty())) {
            throw new WorkerException(
                    WorkerException.Code.CONFLICT, "the worker still holds " + machines.size() + " VMs");
        }
        closed = true;
        return List.copyOf(machines.values());
    }

    private void mark(String vm, long epoch) {
        try {
            Files.createFile(directory.resolve(vm + "@" + epoch));
        } catch (FileAlreadyExistsException e) {
            // Left by a failed unmark, and now correct again.
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void unmark(String vm, long epoch) {
        try {
            Files.deleteIfExists(directory.resolve(vm + "@" + epoch));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
