package dev.stardust.vm.worker.protocol;

import dev.stardust.hypervisor.memory.MemoryBlock;

/**
 * The persistent memory of a machine that a worker creates.
 *
 * @param directory holds the saves. Only this VM's worker has access to it
 */
public record PersistentBlock(long guestAddress, long sizeBytes, String directory) {
    public MemoryBlock create() {
        return MemoryBlock.create(MemoryBlock.Kind.PERSISTENT, guestAddress, sizeBytes);
    }
}
