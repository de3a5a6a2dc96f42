package dev.stardust.vm.host.move;

import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmRecord;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Locks volumes that no running VM uses, or that VMs only read, and adds the VMs that arrive. The result unlocks the volumes.
 */
public record MoveLock(
        List<String> volumes, boolean allowsReaders, List<VmRecord> arriving, CompletableFuture<Runnable> unlock)
        implements HostActor.Command {}
