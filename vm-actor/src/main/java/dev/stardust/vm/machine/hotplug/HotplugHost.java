package dev.stardust.vm.machine.hotplug;

import dev.stardust.vm.machine.DiskGrowth;
import dev.stardust.vm.machine.FreePorts;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.machine.HypervisorChoice;
import dev.stardust.vm.machine.MachineRequests;
import dev.stardust.vm.machine.VmNetworks;
import dev.stardust.vm.machine.WorkerMove;
import dev.stardust.vm.storage.DiskReplicator;
import dev.stardust.vm.storage.VolumeReplicator;
import dev.stardust.vm.storage.bind.BindLocks;
import dev.stardust.vm.storage.mirror.HostMirrors;
import java.util.Optional;

/** The services of a host that change its VMs. */
public record HotplugHost(
        MachineRequests requests,
        HostDisks disks,
        DiskGrowth growth,
        VmNetworks networks,
        WorkerMove mover,
        HypervisorChoice hypervisors,
        ChangeJournal journal,
        Optional<VolumeReplicator> replicas,
        Optional<DiskReplicator> diskReplicas,
        Optional<HostMirrors> mirrors,
        BindLocks directoryLocks,
        FreePorts.RunningVms running) {}
