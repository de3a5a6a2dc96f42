package dev.stardust.vm.host.hook;

import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import java.util.List;

/** Lists the hooks of a host. */
public final class StandardHooks {
    private StandardHooks() {}

    /**
     * A VM's features are set up from the top, and released from the bottom. The boot needs the hardware, the addresses
     * and the driver. Saved memory starts to load before the disks, and volumes and layers follow the disks.
     */
    public static List<VmHook> of(HostServices host) {
        return List.of(
                new AgentHook(),
                new JournalHook(host),
                new HardwareHook(host),
                new SleepHook(host),
                new NetworkHook(host),
                new ClusterNetworkHook(host),
                new HostDirectoryHook(host),
                new DriverHook(host),
                new BootHook(host),
                new SavedMemoryHook(host),
                new MirrorHook(host),
                new DiskHook(host),
                new DiskReplicaHook(host),
                new VolumeHook(host),
                new LayerHook(host),
                new PersistentMemoryHook(host));
    }
}
