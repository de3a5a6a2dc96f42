package dev.stardust.vm.memory;

import dev.stardust.hypervisor.memory.Mapping;

/**
 * The host memory of one VM.
 *
 * @param privateBytes memory that only this VM can use, including its QEMU process
 * @param sharedBytes the page cache that the VM maps, even if no other VM does, and the pages that KSM has merged
 */
public record VmMemory(long privateBytes, long sharedBytes) {

    /** Leaves out a guest's memory file, whose pages need not be mapped and are counted by the file's size. */
    static VmMemory of(Mapping mapping) {
        long own = mapping.anonymous() - mapping.merged();
        return new VmMemory(own, mapping.isGuestFile() ? mapping.merged() : mapping.resident() - own);
    }

    VmMemory plus(VmMemory other) {
        return new VmMemory(privateBytes + other.privateBytes, sharedBytes + other.sharedBytes);
    }
}
