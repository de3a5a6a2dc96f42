package dev.stardust.vm.machine.hotplug;

import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SpecChange;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/** Gives a VM the hardware of a wanted spec. Methods block. */
public final class Reconfiguration {
    private Reconfiguration() {}

    /** Changes a running VM for which {@link RestartReasons} has found nothing. Stops at the first step that fails. */
    public static void live(LiveVm vm, ResolvedSpec wanted) throws IOException {
        MountChange mounts = new MountChange(vm);
        DiskChange disks = new DiskChange(vm);
        NetworkChange networks = new NetworkChange(vm);
        ChangeJournal journal = vm.host.journal();
        if (journal.isOpen(wanted.name())) {
            journal.unrecorded(vm.spec(), vm.machine()).ifPresent(vm::record);
            // The node was killed, perhaps before the guest had set up a new interface. Mounts are repeated when the
            // agent connects.
            vm.spec().attachedNetworks().forEach(networks::configure);
        }
        try {
            mounts.removeSurplus(wanted);
            disks.removeSurplus(wanted);
            networks.removeSurplus(wanted);
            LiveVm.step("change the vCPUs", () -> new CpuChange(vm).to(wanted));
            LiveVm.step("resize the memory", () -> new MemoryChange(vm).to(wanted));
            disks.addMissing(wanted);
            networks.addMissing(wanted);
            mounts.addMissing(wanted);
            adoptOrder(vm, wanted);
            vm.confine(vm.spec());
        } finally {
            vm.host.networks().retain(vm.spec());
            mounts.stopUnusedServers();
            journal.close(wanted.name());
        }
    }

    /** The VM has the wanted devices, but its spec must also list them in the same way. */
    private static void adoptOrder(LiveVm vm, ResolvedSpec wanted) throws IOException {
        List<String> order =
                wanted.extras().volumes().stream().map(VolumeMount::name).toList();
        ResolvedSpec next = LiveVm.shaped(vm.spec(), wanted.extras().shape())
                .withNetworks(vm.spec().networks().subList(0, wanted.networks().size()))
                .withDirectories(wanted.extras().folders())
                .withVolumes(vm.spec().extras().volumes().stream()
                        .sorted(Comparator.comparing(volume -> order.indexOf(volume.name())))
                        .toList());
        if (!next.equals(vm.spec())) {
            vm.apply(next);
        }
    }

    /** Adds a balloon to a running VM that has none. */
    public static void attachBalloon(LiveVm vm) throws IOException {
        new MemoryChange(vm).attachBalloon();
        vm.host.journal().close(vm.spec().name());
    }

    /** Adapts the files and networks of a stopped VM, and returns the spec for its record. */
    public static ResolvedSpec stopped(HotplugHost host, ResolvedSpec has, ResolvedSpec wanted) throws IOException {
        if (SpecChange.hasOtherImages(has, wanted)) {
            throw new IOException("the disks of VM " + has.name() + " come from other images: deploy it again first");
        }
        if (!BootHardware.isPossible(wanted) && !wanted.extras().shape().equals(Shape.DEFAULT)) {
            throw new IOException(
                    "detached devices and hotplug limits need a Linux host, and a guest that boots from a Linux image");
        }
        ResolvedSpec current = host.networks().withAddresses(has);
        ResolvedSpec next =
                SpecChange.keepingAddresses(current, wanted.booting()).onDisksOf(has);
        Path directory = host.disks().directories().of(has.name());
        HostDisks.discardDetached(name -> Optional.of(has), next, directory);
        for (int i = 0; i < Math.max(has.disks().size(), next.disks().size()); i++) {
            if (i >= next.disks().size()) {
                HostDisks.delete(directory, i);
            } else if (i >= has.disks().size()
                    || !has.disks().get(i).equals(next.disks().get(i))) {
                host.disks().prepareDisk(next, i);
            }
        }
        if (!current.networks().equals(next.networks())) {
            host.networks().detach(has.name());
        }
        return next;
    }

    /** Returns {@code wanted} as far as a VM has reached it, without the choices of its host. */
    public static ResolvedSpec partly(ResolvedSpec wanted, ResolvedSpec reached) {
        List<ResolvedSpec.Nic> nics = new ArrayList<>(reached.networks());
        wanted.attachedNetworks().stream()
                .filter(reached.attachedNetworks()::contains)
                .forEach(index -> nics.set(index, wanted.networks().get(index)));
        return RestartReasons.withLiveFieldsOf(reached.asWanted(), wanted)
                .withNetworks(nics)
                .withVolumes(reached.extras().volumes());
    }
}
