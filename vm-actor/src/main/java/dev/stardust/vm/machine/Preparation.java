package dev.stardust.vm.machine;

import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.driver.DaxWindow;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.protocol.Devices;
import dev.stardust.vm.worker.protocol.DiskFiles;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** One machine that is being prepared. Each feature of the VM creates its resources and adds its part. */
public final class Preparation {
    /** Prepares all features of a VM. Blocks. */
    @FunctionalInterface
    public interface Features {
        void prepare(Preparation machine) throws IOException;
    }

    public final ResolvedSpec spec;
    public final StartSource source;
    public final Path directory;

    /** False if the machine has only disks and networks: no guest RAM, boot files or directory servers. */
    public final boolean hasGuest;

    /** Whether saved memory may be fetched while the VM runs. */
    public final boolean loadsLazily;

    /** Whether the VM's previous machine is gone, so that its resources can be released. */
    public final boolean replacesMachine;

    /** The VM's own disks, followed by its volumes. */
    public final List<DiskFiles> disks = new ArrayList<>();

    /** The file that the machine maps as its initial RAM; null if its RAM starts empty. */
    public String memory;

    public DaxWindow window;
    Devices devices;
    Boot boot;

    Preparation(
            ResolvedSpec spec,
            StartSource source,
            Path directory,
            boolean hasGuest,
            boolean loadsLazily,
            boolean replacesMachine) {
        this.spec = spec;
        this.source = source;
        this.directory = directory;
        this.hasGuest = hasGuest;
        this.loadsLazily = loadsLazily;
        this.replacesMachine = replacesMachine;
    }

    /** Returns whether the machine gets a worker of its own. Call it after {@link MachineRequests#prepareBoot}. */
    public boolean isAlone() {
        return MachineRequests.isAlone(devices, spec);
    }

    /** Whether the machine resumes from saved memory that its spec does not name, and so needs a copy of it. */
    public boolean copiesMemory() {
        return source instanceof StartSource.Restore && StartSource.of(spec).isColdBoot();
    }
}
