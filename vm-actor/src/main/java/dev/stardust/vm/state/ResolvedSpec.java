package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.hypervisor.kvm.CpuFeatureSet;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.NicSpec;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.StartSource.Restore;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * A VM's spec with its image, kernel and snapshot names resolved to content ids. A later change to what a name refers
 * to therefore does not affect an existing VM.
 *
 * <p>{@code base}, {@code memory}, {@code state} and {@code itself} are the stored form of a {@link StartSource} and
 * its {@link SavedState}. Use those types instead of testing these fields.
 *
 * @param name the VM's name
 * @param memoryMib its RAM in MiB
 * @param cpus its vCPUs
 * @param boot how it boots; not used when it resumes from saved memory
 * @param disks its disks, in order
 * @param networks its network interfaces, in order
 * @param extras its other devices; the disc in the CD drive is named by its manifest
 * @param base the base, snapshot or cached boot that it resumes from, or null
 * @param memory the id of the saved memory's manifest, or null
 * @param state the id of the saved device state, or null
 * @param strict whether it gets its own worker process; a VM with vsock does, because only such a worker may
 *     connect to the host's sockets
 * @param spread the group whose VMs are spread across hosts, or null
 * @param hypervisor its hypervisor; AUTO lets the host choose
 * @param linux the Linux kernel and root file system of its image, or null to boot what {@code boot} names
 * @param workload the main command and the guest settings, or null
 * @param itself true if it resumes as the same VM that was saved, not as a clone; otherwise null
 * @param id 32 hex digits that distinguish this VM from its clones and from other VMs of the same name; null before
 *     the VM is placed, and for a VM that was created while the cluster had nodes of an older version
 */
public record ResolvedSpec(
        String name,
        int memoryMib,
        Cpus cpus,
        Boot boot,
        List<Disk> disks,
        List<Nic> networks,
        MachineOptions extras,
        String base,
        String memory,
        String state,
        boolean strict,
        String spread,
        Hypervisor hypervisor,
        ImageLinux linux,
        Workload workload,
        Boolean itself,
        String id) {

    public ResolvedSpec {
        hypervisor = hypervisor == null ? Hypervisor.AUTO : hypervisor;
        disks = List.copyOf(disks);
        networks = networks == null ? List.of() : List.copyOf(networks);
        extras = extras == null ? MachineOptions.NONE : extras;
    }

    /**
     * One disk of a VM.
     *
     * @param manifest the id of the manifest with its initial content, in hex
     * @param readOnly whether the guest may only read it
     * @param limit its I/O rate limits
     * @param image the manifest of its image, if the disk is larger than the image or comes from a snapshot;
     *     otherwise null
     * @param wanted the requested manifest, if the disk starts from a cached boot's copy of it; otherwise null
     * @param imageUnknown true if {@code image} names a snapshot that an older version restored, and not an image;
     *     otherwise null
     */
    public record Disk(
            String manifest, boolean readOnly, DiskLimit limit, String image, String wanted, Boolean imageUnknown) {
        public Disk {
            limit = limit == null ? DiskLimit.NONE : limit;
        }

        /** Creates a disk that does not come from a cached boot. */
        public Disk(String manifest, boolean readOnly, DiskLimit limit, String image) {
            this(manifest, readOnly, limit, image, null, null);
        }

        /** Creates a disk that is identical to its image. */
        public Disk(String manifest, boolean readOnly, DiskLimit limit) {
            this(manifest, readOnly, limit, null);
        }

        /** Returns a disk with the same settings and the given content, which also becomes its origin. */
        public Disk now(String content) {
            return new Disk(content, readOnly, limit);
        }

        /**
         * Returns this disk as a snapshot holds it: with that content, and still naming the image that it came from.
         */
        public Disk savedAs(String content) {
            return new Disk(content, readOnly, limit, origin(), null, imageUnknown);
        }

        /** Returns a disk with the settings of this disk and the content of {@code other}. */
        Disk withContentOf(Disk other) {
            return new Disk(other.manifest, readOnly, limit, other.image, null, other.imageUnknown);
        }

        /** Returns the manifest that this disk was created from. */
        public String origin() {
            return image == null ? asWanted().manifest : image;
        }

        /** Returns the disk as it was requested, without the effect of a cached boot. */
        Disk asWanted() {
            return wanted == null ? this : new Disk(wanted, readOnly, limit, image, null, imageUnknown);
        }

        /** Returns this disk starting from a cached boot's copy of it. */
        Disk startingAs(String other) {
            return other.equals(manifest) ? this : new Disk(other, readOnly, limit, image, manifest, imageUnknown);
        }
    }

    /** Creates the manifests of disks that are larger than their image. */
    @FunctionalInterface
    public interface Sizes {
        /** Returns the manifest of the given disk padded with zeros to {@code sizeBytes}. Both ids are in hex. */
        String larger(String manifest, long sizeBytes);

        /**
         * Returns the image, or its flat copy if the guest could not mount its layers.
         *
         * @param kernel the kernel that boots the image, or null if the image is a data disk
         */
        default ImageEntry mountable(ImageEntry image, KernelEntry kernel) {
            return image;
        }
    }

    /**
     * One network interface of a VM.
     *
     * @param bridge the host bridge to attach to, or null for NAT
     * @param mac its MAC address, or null until a host has assigned one
     * @param limitMbits the bandwidth limit in Mbit/s in each direction; 0 for no limit
     * @param ports the host ports that are forwarded to it
     * @param address the IPv4 address that a host assigned, or null
     * @param cluster the settings of an interface on the cluster network, whose addresses are in {@link Kind#ADDRESSES};
     *     null for any other interface
     */
    public record Nic(
            String bridge,
            String mac,
            int mtu,
            int limitMbits,
            List<PortForward> ports,
            String address,
            @JsonInclude(JsonInclude.Include.NON_NULL) ClusterInterface cluster) {
        public Nic {
            ports = ports == null ? List.of() : List.copyOf(ports);
        }

        /** Creates a NAT or bridged interface. */
        public Nic(String bridge, String mac, int mtu, int limitMbits, List<PortForward> ports, String address) {
            this(bridge, mac, mtu, limitMbits, ports, address, null);
        }

        /** Whether the guest shares its host's address. */
        public boolean usesNat() {
            return bridge == null && cluster == null;
        }

        /** Returns the interface as {@code run --net} names it. */
        public String label() {
            return cluster != null ? cluster.label() : usesNat() ? "nat" : "bridge:" + bridge;
        }

        /** Returns this interface with the addresses that a host assigned. */
        public Nic made(GuestNic nic) {
            return addressed(
                    nic.mac(), nic.address() == null ? null : nic.address().split("/", 2)[0]);
        }

        Nic addressed(String otherMac, String otherAddress) {
            return new Nic(bridge, otherMac, mtu, limitMbits, ports, otherAddress, cluster);
        }

        /** Returns a copy with other settings for the cluster network. */
        public Nic joining(ClusterInterface other) {
            return new Nic(bridge, mac, mtu, limitMbits, ports, address, other);
        }

        /** Returns the published ports, with NAT or on the cluster network. */
        public List<PublishedPort> published() {
            return cluster != null
                    ? cluster.ports()
                    : ports.stream().map(port -> new PublishedPort(port, true)).toList();
        }

        /** Returns a copy with other {@link #published} ports. */
        public Nic publishing(List<PublishedPort> others) {
            return cluster != null
                    ? joining(cluster.withPorts(others))
                    : new Nic(
                            bridge,
                            mac,
                            mtu,
                            limitMbits,
                            others.stream().map(PublishedPort::port).toList(),
                            address);
        }

        /** Returns a similar interface for another VM, without this one's addresses and forwarded ports. */
        Nic forClone(String vm) {
            return new Nic(
                    bridge, null, mtu, limitMbits, List.of(), null, cluster == null ? null : cluster.forCopy(vm));
        }

        /** Returns the request for a host to create this interface. */
        public NicSpec wanted() {
            return new NicSpec(bridge, mac, mtu, ports);
        }
    }

    /** Resolves a spec against a view of the cluster state. */
    public static ResolvedSpec of(VmSpec spec, ClusterState clusterState, Sizes sizes) {
        return SpecResolver.resolve(spec, clusterState, sizes);
    }

    /**
     * Resolves a spec against the given images, bases and kernels.
     *
     * @throws ClusterException NOT_FOUND with the missing name and the available ones
     */
    public static ResolvedSpec of(
            VmSpec spec, Map<String, ImageEntry> images, Map<String, BaseEntry> bases, Kernels kernels, Sizes sizes) {
        return SpecResolver.resolve(spec, images, bases, kernels, sizes);
    }

    /** Returns a copy with other disks, and the kernel and workload that belong to them. */
    public ResolvedSpec withSystem(List<Disk> otherDisks, ImageLinux otherLinux, Workload otherWorkload) {
        return toBuilder()
                .disks(otherDisks)
                .linux(otherLinux)
                .workload(otherWorkload)
                .build();
    }

    /**
     * Returns the spec of a snapshot of this VM.
     *
     * @param savedMemory the id of the saved memory's manifest; null if no memory was saved
     * @param savedState the id of the saved device state; null if none was saved
     */
    public ResolvedSpec saved(
            List<Disk> savedDisks, List<VolumeMount> savedVolumes, String savedMemory, String savedState) {
        return toBuilder()
                .withoutSavedState()
                .disks(savedDisks)
                .extras(extras.withVolumes(savedVolumes))
                .memory(savedMemory)
                .state(savedState)
                .build();
    }

    /**
     * Returns a copy that resumes from a cached boot.
     *
     * @param booted the spec that was saved with the cached boot
     */
    public ResolvedSpec booted(String key, ResolvedSpec booted) {
        return SpecRestore.fromCachedBoot(this, key, booted);
    }

    /** Returns the part of this snapshot that a cached boot shares between VMs: disks, memory and device state. */
    public ResolvedSpec bootAlone() {
        return SpecRestore.sharedBoot(this);
    }

    /** Returns whether the VM resumes from a cached boot. */
    public boolean isBooted() {
        return StartSource.of(this) instanceof Restore restore && restore.isCachedBoot();
    }

    /** Returns the key of the cached boot. Valid only if {@link #isBooted} is true. */
    public String bootKey() {
        return ((Restore) StartSource.of(this)).name();
    }

    /** Returns the spec as it was requested, without the effects of a cached boot. */
    public ResolvedSpec asWanted() {
        return SpecRestore.withoutCachedBoot(this);
    }

    /** Returns a copy that keeps the cached-boot disks of {@code made} wherever both specs request the same content. */
    public ResolvedSpec onDisksOf(ResolvedSpec made) {
        return toBuilder().disks(SpecRestore.cachedBootDisks(this, made)).build();
    }

    /**
     * Returns a copy that boots from its disks. Saved memory is valid only for the disks as they were when it was
     * saved.
     */
    public ResolvedSpec booting() {
        return StartSource.of(this).isColdBoot() ? this : SpecRestore.coldBooting(this, name, disks, networks);
    }

    /** Returns a copy with other boot settings. */
    public ResolvedSpec withBoot(Boot other) {
        return toBuilder().boot(other).build();
    }

    /** Returns a copy with the network interfaces and addresses that a host assigned. */
    public ResolvedSpec withNetworks(List<Nic> made) {
        return toBuilder().networks(made).build();
    }

    /** Returns a copy with these volumes. */
    public ResolvedSpec withVolumes(List<VolumeMount> volumes) {
        return withExtras(extras.withVolumes(volumes));
    }

    /** Returns the host memory in MiB that the VM needs on that hypervisor: guest RAM plus overhead. */
    public int costMib(Hypervisor on) {
        return MemoryCost.mib(this, on);
    }

    /** Returns whether only a verified boot receives the VM's persistent memory. */
    public boolean hasSecureBoot() {
        return extras.persistentMemory() != null && extras.persistentMemory().secureBoot();
    }

    /** Returns the guest's host name. */
    public String hostName() {
        String asked = workload == null ? null : workload.guest().hostname();
        return asked == null ? name : asked;
    }

    /** Returns the grace period in seconds for the main command to exit. */
    public int patienceS() {
        return workload == null ? 0 : workload.guest().patienceS();
    }

    /** Returns the label of the hypervisor that the host must have, or an empty string if any will do. */
    public String needs() {
        return hypervisor.has(Capability.LISTED_BY_HOSTS) ? hypervisor.label() : "";
    }

    /** Returns whether the guest is known to be the built-in test guest, which has no guest agent. */
    public boolean isTestGuest() {
        return StartSource.of(this).isColdBoot() && linux == null && boot.kernel() == null && extras.cd() == null;
    }

    /** Returns a copy that runs on that hypervisor. */
    public ResolvedSpec on(Hypervisor chosen) {
        return toBuilder().hypervisor(chosen).build();
    }

    /**
     * Checks that the VM's memory and device state can be saved.
     *
     * @throws ClusterException REFUSED with the reason
     */
    public void requireSavable() {
        SaveRestrictions.requireSavable(this);
    }

    /**
     * Checks that the VM mounts no host directories, which no other host would have.
     *
     * @throws ClusterException REFUSED with the reason
     */
    public void requireNoDirectories() {
        SaveRestrictions.requireNoDirectories(this);
    }

    /**
     * Checks that the VM can be saved as a base.
     *
     * @throws ClusterException REFUSED with the reason
     */
    public void requireMovable() {
        SaveRestrictions.requireMovable(this);
    }

    /** Returns a copy with another number of vCPUs and memory size. */
    public ResolvedSpec sized(int newCpus, int newMemoryMib) {
        return toBuilder()
                .memoryMib(newMemoryMib)
                .cpus(new Cpus(newCpus, cpus.template(), cpus.features()))
                .build();
    }

    /** Returns a copy whose guest sees these CPU features, which may be null. */
    public ResolvedSpec withCpuFeatures(CpuFeatureSet seen) {
        return toBuilder()
                .cpus(new Cpus(cpus.count(), cpus.template(), Objects.toString(seen, null)))
                .build();
    }

    /** Returns the size of the VM's memory image in snapshots and migrations, which includes the unused headroom. */
    public int mappedMib() {
        Hardware hardware = extras.hardware();
        return hardware == null
                ? memoryMib
                : hardware.bootMemoryMib() + hardware.layout().totalHeadroomMib();
    }

    /** Returns a copy with other optional devices and mounts. */
    public ResolvedSpec withExtras(MachineOptions other) {
        return toBuilder().extras(other).build();
    }

    /** Returns a copy with another machine, or with none if {@code other} is null. */
    public ResolvedSpec withHardware(Hardware other) {
        return withExtras(extras.withHardware(other));
    }

    /** Returns a copy with these host directories. */
    public ResolvedSpec withDirectories(List<BindMount> folders) {
        return withExtras(extras.withDirectories(folders));
    }

    /** Returns a copy whose persistent memory, if it has any, starts with that content. */
    public ResolvedSpec withRegions(StoredSave content) {
        return withExtras(extras.withRegions(content));
    }

    /** Returns this spec with another id, or without one if {@code newId} is null. */
    public ResolvedSpec withId(String newId) {
        return toBuilder().id(newId).build();
    }

    /** Whether both specs describe the same VM, and not just two VMs of one name. */
    public boolean isSameVm(ResolvedSpec other) {
        return name.equals(other.name) && Objects.equals(id, other.id);
    }

    /** Returns a copy with another name. */
    public ResolvedSpec named(String other) {
        return toBuilder().name(other).build();
    }

    /** Returns the host ports that are forwarded to the VM. */
    public List<PortForward> hostPorts() {
        return networks.stream().flatMap(nic -> nic.ports().stream()).toList();
    }

    /** Returns the published ports of all interfaces, also those on the cluster network. */
    public List<PortForward> publishedPorts() {
        return networks.stream()
                .flatMap(nic -> nic.published().stream())
                .map(PublishedPort::port)
                .toList();
    }

    /** Returns the names in the guest's {@code /etc/hosts} that stand for its current host. */
    public List<String> hostGatewayNames() {
        return workload == null || workload.guest().hosts() == null
                ? List.of()
                : workload.guest().hosts().entrySet().stream()
                        .filter(entry -> entry.getValue().equals("host-gateway"))
                        .map(entry -> entry.getKey())
                        .toList();
    }

    /** Returns the settings of the VM's first interface, if that is on the cluster network. */
    public Optional<ClusterInterface> clusterInterface() {
        return networks.isEmpty()
                ? Optional.empty()
                : Optional.ofNullable(networks.get(0).cluster());
    }

    /** Returns the positions of the network interfaces that the guest sees. */
    public List<Integer> attachedNetworks() {
        return IntStream.range(0, networks.size())
                .filter(index -> extras.shape().isAttached(Shape.network(index)))
                .boxed()
                .toList();
    }

    /** Whether the VM can write to one of its own disks. */
    public boolean hasWritableDisk() {
        return !disks.stream().allMatch(Disk::readOnly);
    }

    /** Returns a builder with the defaults. */
    public static ResolvedSpecBuilder builder() {
        return new ResolvedSpecBuilder();
    }

    /** Returns a builder with the values of this record. */
    public ResolvedSpecBuilder toBuilder() {
        return builder()
                .name(name)
                .memoryMib(memoryMib)
                .cpus(cpus)
                .boot(boot)
                .disks(disks)
                .networks(networks)
                .extras(extras)
                .base(base)
                .memory(memory)
                .state(state)
                .strict(strict)
                .spread(spread)
                .hypervisor(hypervisor)
                .linux(linux)
                .workload(workload)
                .itself(itself)
                .id(id);
    }
}
