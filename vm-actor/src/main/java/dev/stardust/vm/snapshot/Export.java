package dev.stardust.vm.snapshot;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.vm.worker.protocol.BaseExport;
import java.nio.file.Path;

/**
 * The data that a worker wrote out while its guest was paused for a snapshot.
 *
 * @param links the directory with links to the frozen layers; unlike {@code directory}, it is never in memory
 * @param save the open save file of the persistent memory, which may be on another device than the links; or null
 * @param layers see {@link BaseExport.Reply}
 */
record Export(Path directory, Path links, NativeFile save, MachineState state, int[] layers, long pausedUs) {}
