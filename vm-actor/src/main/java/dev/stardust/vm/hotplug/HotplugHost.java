package dev.stardust.vm.hotplug;

import dev.stardust.vm.folder.FolderLocks;
import dev.stardust.vm.mirror.host.HostMirrors;
import dev.stardust.vm.start.DiskGrowth;
import dev.stardust.vm.start.FreePorts;
import dev.stardust.vm.start.HostDisks;
import dev.stardust.vm.start.HypervisorChoice;
import dev.stardust.vm.start.MachineRequests;
import dev.stardust.vm.start.VmNetworks;
import dev.stardust.vm.start.WorkerMove;
import dev.stardust.vm.volume.DiskReplicator;
import dev.stardust.vm.volume.VolumeReplicator;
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
        FolderLocks folderLocks,
        FreePorts.RunningVms running) {}
