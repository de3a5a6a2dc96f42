package dev.stardust.vm.worker.server;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.ChildProcess;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.machine.ExtensibleMachine;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.Machine;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.hypervisor.memory.ProcessMemory;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import dev.stardust.vm.worker.protocol.MemoryLocation;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.qemu.QemuMachine;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reports a machine's use of host memory as an extra entry in its device list. */
final class MemoryReport {
    private static final Logger LOG = LoggerFactory.getLogger(MemoryReport.class);
    private static final String NAME = DeviceReport.MEMORY;

    private MemoryReport() {}

    /**
     * Measures a machine that has been started by this process.
     *
     * @param machines the number of machines that share this process
     */
    static Optional<DeviceReport> of(Machine machine, int machines) {
        if (!HostSystem.IS_LINUX || !(machine instanceof LocalMachine local)) {
            return Optional.empty();
        }
        try {
            ProcessMemory worker = ProcessMemory.ofSelf(local.memory());
            ProcessMemory qemu =
                    machine instanceof QemuMachine other ? ProcessMemory.of(other.processId()) : ProcessMemory.NONE;
            Map<String, Long> bytes = Map.of(
                    "guest.bytes",
                    worker.guestBytes() + qemu.guestBytes(),
                    "hypervisor.bytes",
                    qemu.otherBytes(),
                    "worker.bytes",
                    worker.otherBytes() / Math.max(1, machines));
            DeviceMetrics metrics = new DeviceMetrics(new TreeMap<>(), new TreeMap<>(bytes), new TreeMap<>());
            return Optional.of(new DeviceReport(NAME, false, 0, "", metrics));
        } catch (IOException e) {
            LOG.warn("cannot measure the memory use of VM {}: {}", machine.name(), e.getMessage());
            return Optional.empty();
        }
    }

    static CompletionStage<JsonNode> locate(Machine machine) {
        return machine.status().thenApply(status -> {
            if (status.phase() == MachineStatus.Phase.CREATED) {
                throw new WorkerException(WorkerException.Code.CONFLICT, machine.name() + " has not started yet");
            }
            return WorkerCodec.toTree(new MemoryLocation(
                    machine instanceof LocalMachine local ? ranges(local) : List.of(),
                    machine instanceof ChildProcess process ? process.processId() : 0));
        });
    }

    private static List<MemoryLocation.Range> ranges(LocalMachine machine) {
        List<MemoryBlock> added = machine instanceof ExtensibleMachine more ? more.addedMemory() : List.of();
        Stream<MemoryLocation.Range> blocks = Stream.concat(machine.memory().blocks().stream(), added.stream())
                .map(block -> new MemoryLocation.Range(block.address(), block.sizeBytes(), block.file()))
                .distinct();
        return Stream.concat(
                        blocks,
                        machine.memory().windows().stream()
                                .map(window -> new MemoryLocation.Range(window.address(), window.sizeBytes(), -1)))
                .toList();
    }
}
