package dev.stardust.vm.state;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * What the cluster accepts as a container. The host's kernel parses a container's file systems, so none may come from
 * a stranger or from a VM, which can write any block of its disks. A root disk therefore never changes its runtime, and
 * {@link MountableVolumes} tracks each volume.
 */
public final class ContainerRules {
    private ContainerRules() {}

    private static boolean isContainer(ResolvedSpec spec) {
        return spec.hypervisor() == Hypervisor.CONTAINER;
    }

    /** Refuses a new container whose image a host must not mount. Accepts any VM. */
    static void requireMountableImage(VmSpec spec, Map<String, ImageEntry> images) {
        if (spec.hypervisor() != Hypervisor.CONTAINER) {
            return;
        }
        String container = spec.name();
        String name = spec.disks().get(0).image();
        ImageEntry image = images.get(name);
        ImageBoot boot = image.boot();
        if (boot == null || !boot.layered()) {
            throw refused(
                    container,
                    "the image " + name
                            + " is a disk image without layers. Pull or import an OCI image, or run a VM instead");
        }
        if (!image.builtHere() && (image.origin() == null || image.origin().signer() == null)) {
            throw refused(
                    container,
                    "a host mounts only images that this cluster built or a trusted key signed, and " + name
                            + " is neither. Pull it again after adding its signer to trusted-signers, import it as an OCI image, or run a VM instead");
        }
        if (!ImageBoot.AGENT.equals(boot.init())) {
            throw refused(
                    container,
                    "the image " + name + " has its own init. Import it without --init, or run a VM instead");
        }
    }

    /** Refuses a container with the disk or the devices of a VM. Accepts any VM. */
    public static void requireValid(ResolvedSpec spec) {
        if (!isContainer(spec)) {
            return;
        }
        // The kernel stays with a root disk through every change of a spec.
        if (spec.linux() == null || spec.linux().kernel() != null || spec.state() != null) {
            throw refused(
                    spec.name(), "its disk belonged to a VM. Create an image with 'stardust commit', and run that");
        }
        if (spec.disks().size() != 1) {
            throw refused(spec.name(), "a container has no block devices. Use a volume instead of a disk");
        }
        if (spec.networks().stream().anyMatch(nic -> nic.limitMbits() != 0)) {
            throw refused(spec.name(), "only VMs support a network bandwidth limit. Remove the limit");
        }
        Shape shape = spec.extras().shape();
        if (shape.maxCpus() != 0
                || shape.maxMemoryMib() != 0
                || shape.sockets() != 1
                || spec.extras().persistentMemory() != null) {
            throw refused(spec.name(), "only VMs support maxCpus, maxMemory, sockets and persistentMemory");
        }
    }

    /**
     * Refuses an action that only VMs support. Call it before any check whose advice assumes a VM.
     *
     * @param action completes "cannot ... NAME"
     */
    public static void requireVm(ResolvedSpec spec, String action, String remedy) {
        if (isContainer(spec)) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "cannot " + action + " " + spec.name() + ": it is a container. " + remedy);
        }
    }

    /** Refuses to turn a VM into a container, or a container into a VM. */
    public static void requireSameRuntime(ResolvedSpec before, ResolvedSpec after) {
        if (isContainer(before) != isContainer(after)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot turn " + before.name() + " into a " + (isContainer(after) ? "container" : "VM")
                            + ": the runtime is fixed at creation. Deploy a Compose file with the same --runtime as before, use another name, or remove it first with 'stardust rm "
                            + before.name() + "'");
        }
    }

    /** Checks specs that are about to be stored together, against each other and the cluster state. */
    public static void requireAdmissible(ClusterState state, List<ResolvedSpec> wanted) {
        Set<String> rawWritten = MountableVolumes.rawWritten(wanted);
        rawWritten.forEach(volume -> requireNoContainer(state, volume, "a VM cannot write to"));
        for (ResolvedSpec spec : wanted) {
            if (isContainer(spec)) {
                requireValid(spec);
                requireMountable(state, spec, rawWritten);
            }
        }
    }

    /** Refuses a container with a volume that a host must not mount. Accepts any VM. */
    public static void requireMountable(ClusterState state, ResolvedSpec spec) {
        if (isContainer(spec)) {
            requireMountable(state, spec, Set.of());
        }
    }

    private static void requireMountable(ClusterState state, ResolvedSpec spec, Set<String> rawWritten) {
        for (VolumeMount mount : spec.extras().volumes()) {
            VolumeEntry volume = state.volumes().get(mount.name());
            if (rawWritten.contains(mount.name()) || (volume != null && volume.mountable() == null)) {
                throw refused(
                        spec.name(),
                        "a host must not mount volume " + mount.name()
                                + ", because its file system may come from a VM or a disk image. Copy its files out of a VM with 'stardust cp', and create a new volume from that directory with 'stardust volume import'");
            }
        }
    }

    /** Refuses to make a volume unmountable while a container uses it. */
    public static void requireNoContainer(ClusterState state, String volume, String refusal) {
        for (String user : state.usersOf(volume)) {
            if (isContainer(state.vms().get(user).spec())) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        refusal + " volume " + volume + ": container " + user
                                + " uses it, and could no longer mount it. Use a copy from 'stardust volume clone', or remove the container first");
            }
        }
    }

    private static ClusterException refused(String container, String why) {
        return new ClusterException(ErrorCode.REFUSED, "cannot run container " + container + ": " + why);
    }
}
