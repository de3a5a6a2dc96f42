package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.MemoryBlock;
import java.util.List;

/** A machine that can have memory blocks in addition to its boot RAM. Each has its own dirty log. */
public interface ExtensibleMachine extends LocalMachine {
    /** Returns the blocks other than the boot RAM. This process always sees their current content. */
    List<MemoryBlock> addedMemory();

    /**
     * Adds the pages of a block that were written since the last call.
     *
     * @return false if the result is incomplete, so that any page may have changed. This is always so for the first
     *     call, which starts the tracking
     */
    boolean collectDirty(MemoryBlock block, DirtyBitmap into);

    /**
     * Runs a task while neither the guest nor its devices can write to memory. The phase does not change, and other
     * operations wait.
     */
    void whilePaused(Runnable task);
}
