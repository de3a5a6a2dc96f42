package dev.stardust.ops.setup.host;

import dev.stardust.hypervisor.machine.KvmProof;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.vm.host.service.Hypervisors;
import dev.stardust.vm.network.NetworkSettings;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.worker.client.WorkerSettings;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Determines the hypervisors and the guest network that a node with given settings uses on this host. */
public final class HostProbes {
    private HostProbes() {}

    /** Probes the hypervisors, with temporary files in an existing directory. */
    public static Hypervisors hypervisors(Settings settings, Path directory) {
        List<String> options = new ArrayList<>(WorkerSettings.DEFAULT_JAVA_OPTIONS);
        options.addAll(Installation.readingArchive(Installation.Jvm.WORKER));
        return Hypervisors.find(
                settings.hypervisor(),
                () -> settings.hypervisor() == Hypervisor.KVM
                        ? KvmSupport.find(directory)
                        : KvmProof.run(directory, options, System.getProperty("java.class.path")),
                settings.accelerator());
    }

    /** Each node on a host needs its own bridge. Only the node on the default ports uses the default name. */
    public static String bridge(int portBase) {
        return NetworkSettings.DEFAULT_BRIDGE
                + (portBase == Settings.DEFAULT_PORT_BASE ? "" : Integer.toString(portBase));
    }

    /** Whether guests on KVM reach the network through the bridge, and not through passt. */
    public static boolean usesBridge(Settings settings) throws IOException {
        return !settings.nat().isPasst();
    }
}
