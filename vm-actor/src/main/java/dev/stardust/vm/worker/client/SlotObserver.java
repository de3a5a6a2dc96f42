package dev.stardust.vm.worker.client;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.store.SegmentDirectory;
import dev.stardust.hypervisor.machine.EndCause;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.worker.protocol.DeviceFault;
import dev.stardust.vm.worker.protocol.MachineInfo;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.protocol.WorkerFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Handles the events of one worker, on the {@link Workers} thread. */
final class SlotObserver implements WorkerHandle.Observer {
    private static final Logger log = LoggerFactory.getLogger(Workers.class);

    private final Workers workers;
    private final WorkerSlot slot;

    SlotObserver(Workers workers, WorkerSlot slot) {
        this.workers = workers;
        this.slot = slot;
    }

    @Override
    public void connected(WorkerHandle worker, Protocol.HelloReply hello) {
        Set<String> missing = new HashSet<>(slot.machines.keySet());
        for (MachineInfo info : hello.machines()) {
            // After a restart, the node learns from the first reply which VMs a worker of the previous process has.
            boolean adopts = slot.found && !slot.ready.isDone() && workers.speaksFor(worker.id(), info.vm());
            if (!adopts && !slot.has(info.vm())) {
                log.warn("ignoring a VM that worker {} lists but was not given", worker.id());
                continue;
            }
            missing.remove(info.vm());
            if (slot.unwanted.contains(info.vm())) {
                workers.destroyUnwanted(slot, info.vm(), info.epoch());
                continue;
            }
            MachineInfo before = slot.machines.put(info.vm(), info);
            workers.register(slot, info);
            if (slot.ready.isDone() && !info.equals(before) && workers.speaksFor(worker.id(), info.vm())) {
                workers.listener.machineChanged(info);
            }
        }
        for (String vm : missing) {
            MachineInfo info = slot.machines.remove(vm);
            workers.lost(
                    worker.id(),
                    new MachineInfo(
                            vm, info.epoch(), info.tag(), Phase.FAILED, "it is no longer in worker " + worker.id()));
        }

        slot.retired |= slot.found
                && (!workers.build.equals(hello.build())
                        || !WorkerProcess.hasCurrentLinkLocal(workers.settings, worker.directory())
                        || lostRamDirectory(worker.directory())
                        || predatesTier(worker.directory()));
        slot.ready.complete(null);
        if (slot.retired || (slot.found && (slot.strict || !slot.group.isEmpty()))) {
            workers.choice.shutDownIfIdle(slot);
        }
    }

    /** Such a worker cannot reach the node's present directory in memory, which encryption needs. */
    private static boolean lostRamDirectory(Path worker) {
        return Files.isDirectory(DataLayout.ram(worker.getParent().getParent()))
                && Files.notExists(DataLayout.workerRam(worker));
    }

    @Override
    public void event(WorkerHandle worker, String name, JsonNode body) {
        if (body.has("vm") && !slot.has(body.path("vm").asText())) {
            // This is also normal for the last events of a destroyed machine.
            log.debug("ignoring an event of worker {} about a VM that it does not have", worker.id());
            return;
        }
        switch (name) {
            case Protocol.MACHINE_EVENT -> {
                MachineInfo info = WorkerCodec.fromTree(body, MachineInfo.class);
                slot.machines.replace(info.vm(), info);
                if (info.phase() == Phase.RUNNING) {
                    slot.running.complete(null);
                }
                // The reply already confirms a requested destroy. An extra event could be attributed to the VM's
                // next machine.
                if (workers.speaksFor(worker.id(), info.vm()) && info.cause() != EndCause.DESTROYED) {
                    workers.listener.machineChanged(info);
                }
            }
            case Protocol.FAULT_EVENT -> workers.listener.deviceFaulted(WorkerCodec.fromTree(body, DeviceFault.class));
            default -> workers.listener.workerEvent(worker.id(), name, body);
        }
    }

    @Override
    public void died(WorkerHandle worker, String how) {
        String reason = workers.fence.deathReason(worker.id(), how);
        String logTail = WorkerProcess.logTail(worker.directory());
        workers.slots.remove(worker.id());

        if (!slot.ending) {
            log.warn("{}; the end of its log:\n{}", reason, logTail);
        }
        workers.cleanUpDeadWorker(worker.directory(), reason, slot.killed);
        slot.machines.keySet().stream()
                .filter(vm -> workers.speaksFor(worker.id(), vm))
                .forEach(workers.machines::remove);
        slot.ready.completeExceptionally(new WorkerException(
                WorkerException.Code.LOST, reason + " before it was ready; the end of its log: " + logTail));
        slot.gone.complete(null);
    }

    @Override
    public void refused(WorkerHandle worker, WorkerException why) {
        if (slot.ready.completeExceptionally(why)) {
            log.error("worker {} cannot be used: {}", worker.id(), why.getMessage());
        }
    }

    /** A worker's sandbox allows only the tier directories that were linked before it started. */
    private static boolean predatesTier(Path worker) {
        Path segments = DataLayout.segments(worker.getParent().getParent());
        return Stream.of(SegmentDirectory.L2, SegmentDirectory.L3).anyMatch(tier -> {
            try {
                return Files.getLastModifiedTime(tier.path(segments), LinkOption.NOFOLLOW_LINKS)
                                .compareTo(Files.getLastModifiedTime(worker.resolve(WorkerFile.NAME)))
                        > 0;
            } catch (IOException notConfigured) {
                return false;
            }
        });
    }
}
