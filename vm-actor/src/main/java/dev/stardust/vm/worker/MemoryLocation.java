package dev.stardust.vm.worker;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.hypervisor.machine.ChildProcess;
import dev.stardust.hypervisor.machine.ExtensibleMachine;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.Machine;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.memory.MemoryBlock;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;

/**
 * Where a machine's memory is. The node requests it once, and then measures the memory without the worker.
 *
 * <p>Internal: not part of the supported API.
 *
 * @param ranges the guest's memory in the worker's address space; empty if the machine has no guest RAM
 * @param child the pid of the process that runs the machine, or 0 if the worker does
 */
public record MemoryLocation(List<Range> ranges, long child) {
    static final String OPERATION = "memory.locate";
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /** A mapping, and the worker's descriptor of its memory file or -1. */
    public record Range(long address, long bytes, int file) {}

    public MemoryLocation {
        ranges = List.copyOf(ranges);
    }

    /** Asks the machine's worker. Fails until the machine has run. */
    public static CompletionStage<MemoryLocation> of(RemoteMachine machine) {
        return machine.request(OPERATION, Map.of(), TIMEOUT)
                .thenApply(reply -> WorkerCodec.fromTree(reply, MemoryLocation.class));
    }

    static CompletionStage<JsonNode> report(Machine machine) {
        return machine.status().thenApply(status -> {
            if (status.phase() == MachineStatus.Phase.CREATED) {
                throw new WorkerException(WorkerException.Code.CONFLICT, machine.name() + " has not started yet");
            }
            return WorkerCodec.toTree(new MemoryLocation(
                    machine instanceof LocalMachine local ? ranges(local) : List.of(),
                    machine instanceof ChildProcess process ? process.processId() : 0));
        });
    }

    private static List<Range> ranges(LocalMachine machine) {
        List<MemoryBlock> added = machine instanceof ExtensibleMachine more ? more.addedMemory() : List.of();
        Stream<Range> blocks = Stream.concat(machine.memory().blocks().stream(), added.stream())
                .map(block -> new Range(block.address(), block.sizeBytes(), block.file()))
                .distinct();
        return Stream.concat(
                        blocks,
                        machine.memory().windows().stream()
                                .map(window -> new Range(window.address(), window.sizeBytes(), -1)))
                .toList();
    }
}
