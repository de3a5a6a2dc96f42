package dev.stardust.vm.snapshot;

import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.vm.disk.BaseExport;
import java.nio.file.Path;

/**
 * The data that a worker wrote out while its guest was paused for a snapshot.
 *
 * @param layers see {@link BaseExport.Reply}
 */
record Export(Path folder, MachineState state, int[] layers, long pausedUs) {}
