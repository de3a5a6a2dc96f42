package dev.stardust.vm.worker;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.vm.process.RunsIn;

/**
 * The persistent memory of a machine that a worker creates.
 *
 * @param directory holds the saves. Only this VM's worker has access to it
 */
@RunsIn(BOTH)
public record PersistentBlock(long guestAddress, long sizeBytes, String directory) {
    MemoryBlock create() {
        return MemoryBlock.create(MemoryBlock.Kind.PERSISTENT, guestAddress, sizeBytes);
    }
}
