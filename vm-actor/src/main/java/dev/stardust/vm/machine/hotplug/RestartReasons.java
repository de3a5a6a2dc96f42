package dev.stardust.vm.machine.hotplug;

import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.vm.guest.GuestAddresses;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SpecChange;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Decides which differences between a running VM and a wanted spec need a restart. Has no side effects. */
public final class RestartReasons {
    private static final String FIXED = "it is fixed while the VM runs";
    private static final String CANNOT_MOVE =
            "the VM would have to move to another worker process, which is not possible while it mounts a host directory";

    private final ResolvedSpec has;
    private final ResolvedSpec wanted;
    private final Map<String, String> reasons = new TreeMap<>();

    private RestartReasons(ResolvedSpec has, ResolvedSpec wanted) {
        this.has = has;
        this.wanted = wanted;
    }

    /**
     * Returns the reason for each field that cannot change live.
     *
     * @param has the VM with the hardware, hypervisor and addresses that its host chose
     */
    public static Map<String, String> of(ResolvedSpec has, ResolvedSpec wanted) {
        ResolvedSpec next = SpecChange.keepingAddresses(has, wanted.asWanted().booting());
        RestartReasons check =
                new RestartReasons(has, next.hypervisor() == Hypervisor.AUTO ? next.on(has.hypervisor()) : next);
        check.all();
        return check.reasons;
    }

    private void all() {
        ResolvedSpec current = has.asWanted().booting();
        Hardware hardware = has.extras().hardware();
        SpecChange.differences(current, withLiveFieldsOf(current, wanted)).forEach(field -> reasons.put(field, FIXED));
        if (hardware == null) {
            String why = BootHardware.isPossible(has)
                    ? "the VM booted while a host ran an older version of Stardust, and needs one restart to support hotplug"
                    : has.hypervisor() == Hypervisor.CONTAINER
                            ? "the limits and mounts of a container are fixed while it runs"
                            : "hotplug needs a Linux host, and a guest that boots from a Linux image";
            SpecChange.differences(current, wanted).forEach(field -> reasons.putIfAbsent(field, why));
            return;
        }
        Shape before = has.extras().shape();
        Shape after = wanted.extras().shape();
        refuseIf(before.maxCpus() != after.maxCpus(), "maxCpus", FIXED);
        refuseIf(before.maxMemoryMib() != after.maxMemoryMib(), "maxMemory", FIXED);
        refuseIf(before.sockets() != after.sockets(), "sockets", FIXED);
        cpus(hardware.layout());
        memory(hardware);
        disks();
        boolean keepsDirectory =
                !Collections.disjoint(has.extras().folders(), wanted.extras().folders());
        networks(keepsDirectory);
        volumes(keepsDirectory);
    }

    /** Returns {@code other} with the fields of {@code vm} that hotplug can change. */
    static ResolvedSpec withLiveFieldsOf(ResolvedSpec vm, ResolvedSpec other) {
        return other.withExtras(other.extras().withShape(vm.extras().shape()))
                .sized(vm.cpus().count(), vm.memoryMib())
                .withSystem(vm.disks(), other.linux(), other.workload())
                .withNetworks(vm.networks())
                .withVolumes(vm.extras().volumes())
                .withDirectories(vm.extras().folders());
    }

    private void cpus(MachineLayout layout) {
        refuseIf(
                Collections.max(wanted.extras()
                                .shape()
                                .cpusPerSocket(wanted.cpus().count()))
                        > layout.coresPerSocket(),
                "cpus",
                "the VM was started with a limit of " + layout.coresPerSocket() + " vCPUs"
                        + (layout.sockets() > 1 ? " per socket" : ""));
    }

    private void memory(Hardware hardware) {
        int limitMib = hardware.bootMemoryMib() + hardware.layout().headroomMib();
        List<Integer> nodes = wanted.extras().shape().memoryPerNode(wanted.memoryMib());
        int withheldMib = Math.max(0, hardware.bootMemoryMib() - nodes.get(0));
        refuseIf(
                wanted.memoryMib() + withheldMib > limitMib,
                "memory",
                "the VM was started with a limit of " + limitMib + " MiB");
        refuseIf(
                withheldMib > 0
                        && has.extras().persistentMemory() != null
                        && has.extras().devices().containsKey(DeviceKinds.BALLOON),
                "memory",
                "shrinking below the " + hardware.bootMemoryMib()
                        + " MiB at boot needs the balloon, which the VM's persistent memory uses");
    }

    private void disks() {
        refuseIf(SpecChange.hasOtherImages(has, wanted), "disks", "the image of a disk is fixed while the VM runs");
        for (int i = 0; i < Math.min(has.disks().size(), wanted.disks().size()); i++) {
            ResolvedSpec.Disk before = has.asWanted().disks().get(i);
            ResolvedSpec.Disk after = wanted.disks().get(i);
            refuseIf(
                    before.readOnly() != after.readOnly() || !before.limit().equals(after.limit()),
                    "disks",
                    "the access mode and the rate limits of a disk are fixed while the VM runs");
            refuseIf(
                    before.readOnly() && !before.manifest().equals(after.manifest()),
                    SpecChange.DISK_SIZE,
                    "a read-only disk cannot grow while the VM runs");
        }
    }

    private void networks(boolean keepsDirectory) {
        ResolvedSpec next = wanted.withHardware(has.extras().hardware());
        refuseIf(
                has.clusterInterface().isPresent() != wanted.clusterInterface().isPresent(),
                "networks",
                "a VM joins or leaves the cluster network only when it starts");
        for (int i : wanted.attachedNetworks()) {
            if (has.attachedNetworks().contains(i)) {
                refuseIf(
                        !has.networks().get(i).equals(wanted.networks().get(i)),
                        "networks",
                        "the ports and settings of an attached interface are fixed while the VM runs");
                refuseIf(
                        has.networks().get(i).usesNat()
                                && has.hypervisor().has(Capability.USER_NETWORK)
                                && GuestAddresses.userSubnet(has, i) != GuestAddresses.userSubnet(next, i),
                        "networks",
                        "the address of " + Shape.network(i) + " would change");
            } else {
                refuseIf(
                        keepsDirectory
                                && wanted.networks().get(i).usesNat()
                                && has.hypervisor().has(Capability.USER_NETWORK),
                        "networks",
                        CANNOT_MOVE);
            }
        }
    }

    private void volumes(boolean keepsDirectory) {
        List<VolumeMount> before = has.extras().volumes();
        List<VolumeMount> after = wanted.extras().volumes();
        List<VolumeMount> added = MountChange.without(after, before);
        List<VolumeMount> removed = MountChange.without(before, after);
        refuseIf(keepsDirectory && !(added.isEmpty() && removed.isEmpty()), "volumes", CANNOT_MOVE);
        for (VolumeMount volume : added) {
            refuseIf(
                    removed.stream().anyMatch(old -> old.name().equals(volume.name())),
                    "volumes",
                    "the mount point and the settings of an attached volume are fixed while the VM runs");
            refuseIf(
                    MountChange.without(before, removed).stream()
                            .anyMatch(kept -> kept.serial().equals(volume.serial())),
                    "volumes",
                    "the guest cannot distinguish volume " + volume.name() + " from its own copy of that volume");
        }
        List<String> mounted = mountPoints(has);
        List<String> next = mountPoints(wanted);
        for (String path : next) {
            refuseIf(
                    !mounted.contains(path)
                            && mounted.stream().anyMatch(kept -> next.contains(kept) && kept.startsWith(path + "/")),
                    "volumes",
                    "a mount at " + path + " would hide an existing mount below it");
        }
    }

    private static List<String> mountPoints(ResolvedSpec vm) {
        return Stream.concat(
                        vm.extras().volumes().stream().map(VolumeMount::path),
                        vm.extras().folders().stream().map(BindMount::path))
                .toList();
    }

    private void refuseIf(boolean condition, String field, String why) {
        if (condition) {
            reasons.putIfAbsent(field, why);
        }
    }
}
