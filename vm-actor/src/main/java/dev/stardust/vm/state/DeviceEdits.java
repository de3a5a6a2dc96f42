package dev.stardust.vm.state;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VmLimits;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec.Disk;
import dev.stardust.vm.state.ResolvedSpec.Nic;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Pure functions that add devices to a VM's spec and remove them. */
public final class DeviceEdits {
    private DeviceEdits() {}

    public static ResolvedSpec addVolume(ResolvedSpec vm, VolumeMount volume) {
        requireMountable(vm, volume.path());
        // A clone's guest knows its copy of a volume by the serial number of the original.
        if (vm.extras().volumes().stream()
                .anyMatch(
                        has -> has.name().equals(volume.name()) || has.serial().equals(volume.serial()))) {
            throw cannotAdd(
                    ErrorCode.CONFLICT,
                    vm,
                    "it already mounts volume " + volume.name() + " or its own copy of it. Remove that mount first");
        }
        return vm.withVolumes(plus(vm.extras().volumes(), volume));
    }

    public static ResolvedSpec addDirectory(ResolvedSpec vm, BindMount dir) {
        requireMountable(vm, dir.path());
        return vm.withDirectories(plus(vm.extras().folders(), dir));
    }

    private static void requireMountable(ResolvedSpec vm, String path) {
        if (vm.linux() == null) {
            throw cannotAdd(
                    ErrorCode.REFUSED, vm, "a mount needs a Linux image with the guest agent. Add a disk instead");
        }
        List<String> paths = vm.extras().mountPoints();
        requireBelow(vm, paths.size(), VmLimits.MAX_MOUNTS, "volumes and host directories");
        Set<String> tmpfs = vm.workload() == null || vm.workload().guest().tmpfs() == null
                ? Set.of()
                : vm.workload().guest().tmpfs().keySet();
        Stream.concat(paths.stream(), tmpfs.stream())
                .filter(other -> isWithin(other, path) || (tmpfs.contains(other) && isWithin(path, other)))
                .findFirst()
                .ifPresent(other -> {
                    throw cannotAdd(
                            ErrorCode.CONFLICT,
                            vm,
                            path + " overlaps its mount at " + other + ". Choose another mount point");
                });
    }

    private static boolean isWithin(String path, String directory) {
        return (path + "/").startsWith(directory + "/");
    }

    /** Adds a disk that starts as a copy of an image. */
    public static ResolvedSpec addDisk(ResolvedSpec vm, VmSpec.Disk disk, ImageEntry image, ResolvedSpec.Sizes sizes) {
        return addDisk(vm, SpecResolver.disk(vm.name(), disk, sizes.mountable(image, null), false, sizes));
    }

    public static ResolvedSpec addDisk(ResolvedSpec vm, Disk disk) {
        requireBelow(vm, vm.disks().size(), VmLimits.MAX_DISKS, "disks, including detached ones");
        return withDisks(vm, plus(vm.disks(), disk));
    }

    /** Attaches a detached disk again. */
    public static ResolvedSpec attachDisk(ResolvedSpec vm, String device) {
        if (indexOf(device, vm.disks().size(), Shape::disk) < 0) {
            throw missing(vm, device);
        }
        return attached(vm, device, true);
    }

    /** Adds a network interface at the first free position. */
    public static ResolvedSpec addNetwork(ResolvedSpec vm, VmSpec.Network network) {
        if (network.cluster() != null) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "cannot add a cluster network to VM " + vm.name()
                            + " as a device. Add it to the deployment file, or use 'stardust run --net cluster:NAME'");
        }
        if (vm.clusterInterface().filter(cluster -> cluster.egress() != null).isPresent()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot add a network interface to VM " + vm.name()
                            + ": it would bypass the VM's egress rules. Allow the traffic in 'egress' instead");
        }
        List<Nic> nics = new ArrayList<>(vm.networks());
        for (int i = 0; i < nics.size(); i++) {
            if (!vm.extras().shape().isAttached(Shape.network(i))) {
                nics.set(i, SpecResolver.nic(network));
                return attached(vm.withNetworks(nics), Shape.network(i), true);
            }
        }
        requireBelow(vm, nics.size(), VmLimits.MAX_NETWORKS, "network interfaces");
        return vm.withNetworks(plus(nics, SpecResolver.nic(network)));
    }

    /**
     * Removes a device.
     *
     * @param device {@code disk-N}, {@code net-N}, a volume's name or a mount point
     * @param delete whether to discard a disk and its data
     */
    public static ResolvedSpec remove(ResolvedSpec vm, String device, boolean delete) {
        int disk = indexOf(device, vm.disks().size(), Shape::disk);
        int nic = indexOf(device, vm.networks().size(), Shape::network);
        ResolvedSpec next =
                disk >= 0 ? removeDisk(vm, disk, delete) : nic >= 0 ? removeNetwork(vm, nic) : removeMount(vm, device);
        if (delete && disk < 0) {
            throw cannotRemove(
                    ErrorCode.USAGE,
                    vm,
                    device,
                    "--delete applies only to disks. Omit it; 'stardust volume rm' deletes a volume");
        }
        if (vm.linux() == null && !next.extras().shape().detached().isEmpty()) {
            throw cannotRemove(
                    ErrorCode.REFUSED,
                    vm,
                    device,
                    "the VM does not boot a Linux image. Remove its last network interface, or its last disk with --delete");
        }
        return next;
    }

    private static ResolvedSpec removeDisk(ResolvedSpec vm, int index, boolean delete) {
        String device = Shape.disk(index);
        int last = vm.disks().size() - 1;
        if (index == 0) {
            throw cannotRemove(ErrorCode.REFUSED, vm, device, "it is the root disk");
        }
        if (delete && index != last) {
            throw cannotRemove(
                    ErrorCode.REFUSED,
                    vm,
                    device,
                    "only the last disk, " + Shape.disk(last) + ", can be deleted. Omit --delete to detach the disk");
        }
        return delete
                ? attached(withDisks(vm, vm.disks().subList(0, last)), device, true)
                : attached(vm, device, false);
    }

    private static ResolvedSpec removeNetwork(ResolvedSpec vm, int index) {
        if (!vm.extras().shape().isAttached(Shape.network(index))) {
            throw missing(vm, Shape.network(index));
        }
        if (vm.networks().get(index).cluster() != null) {
            throw cannotRemove(
                    ErrorCode.REFUSED,
                    vm,
                    Shape.network(index),
                    "it is on the cluster network. Deploy or run the VM without that network instead");
        }
        List<Nic> nics = new ArrayList<>(vm.networks());
        Nic nic = nics.get(index);
        nics.set(index, new Nic(nic.bridge(), nic.mac(), nic.mtu(), nic.limitMbits(), List.of(), nic.address()));
        Shape shape = vm.extras().shape().withAttached(Shape.network(index), false);
        for (int last = nics.size() - 1; !shape.isAttached(Shape.network(last)); last--) {
            nics.remove(last);
            shape = shape.withAttached(Shape.network(last), true);
        }
        return SizeEdits.shaped(vm.withNetworks(nics), shape);
    }

    private static ResolvedSpec removeMount(ResolvedSpec vm, String device) {
        String path = device.replaceFirst("/$", "");
        ResolvedSpec next = vm.withVolumes(vm.extras().volumes().stream()
                        .filter(volume ->
                                !volume.name().equals(device) && !volume.path().equals(path))
                        .toList())
                .withDirectories(vm.extras().folders().stream()
                        .filter(dir -> !dir.path().equals(path))
                        .toList());
        if (next.equals(vm)) {
            throw missing(vm, device);
        }
        return next;
    }

    private static int indexOf(String device, int count, IntFunction<String> name) {
        return IntStream.range(0, count).mapToObj(name).toList().indexOf(device);
    }

    private static ResolvedSpec attached(ResolvedSpec vm, String device, boolean attached) {
        return SizeEdits.shaped(vm, vm.extras().shape().withAttached(device, attached));
    }

    private static ResolvedSpec withDisks(ResolvedSpec vm, List<Disk> disks) {
        return vm.withSystem(disks, vm.linux(), vm.workload());
    }

    private static <T> List<T> plus(List<T> list, T item) {
        return Stream.concat(list.stream(), Stream.of(item)).toList();
    }

    private static void requireBelow(ResolvedSpec vm, int count, int limit, String what) {
        if (count >= limit) {
            throw cannotAdd(
                    ErrorCode.REFUSED,
                    vm,
                    "it has reached the limit of " + limit + " " + what + ". See 'stardust device rm --help'");
        }
    }

    private static ClusterException missing(ResolvedSpec vm, String device) {
        return new ClusterException(
                ErrorCode.NOT_FOUND,
                "VM " + vm.name() + " has no device " + device + ": list its devices with 'stardust device ls "
                        + vm.name() + "'");
    }

    private static ClusterException cannotAdd(ErrorCode code, ResolvedSpec vm, String why) {
        return new ClusterException(code, "cannot add the device to VM " + vm.name() + ": " + why);
    }

    private static ClusterException cannotRemove(ErrorCode code, ResolvedSpec vm, String device, String why) {
        return new ClusterException(code, "cannot remove " + device + " from VM " + vm.name() + ": " + why);
    }
}
