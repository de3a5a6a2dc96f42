package dev.stardust.vm.catalog;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.network.GuestNic;
import dev.stardust.vm.network.NicSpec;
import dev.stardust.vm.network.PortForward;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.FolderMount;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Overhead;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.Workload;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * A VM's spec whose names have been looked up: what an image's name means later does not change a VM that is there.
 *
 * @param name the VM's name
 * @param memoryMib its RAM
 * @param cpus its vCPUs
 * @param boot what it starts; not used with a base
 * @param disks its disks in order
 * @param networks its network interfaces in order
 * @param extras its other devices; what is in the CD drive is named by its manifest
 * @param base the base it starts from, or null
 * @param memory id of the base's memory manifest, or null
 * @param state id of the base's state, or null
 * @param strict whether it gets a worker process of its own; a VM with vsock does, since only such a worker may connect
 *     to sockets of the host
 * @param spread group whose VMs are spread over hosts, or null
 * @param hypervisor what runs it; its host has chosen where it is not AUTO
 * @param linux the Linux of the image that it starts, or null for what {@code boot} says
 * @param workload what runs in its guest, or null
 * @param itself true if it goes on as the very VM that was saved, and not as a copy of it; else null
 * @param id 32 hex digits that tell this VM from its copies and from other VMs of the same name; null before the VM is
 *     placed, and for a VM that was created while the cluster had nodes of an older version
 */
public record ResolvedSpec(
        String name,
        int memoryMib,
        Cpus cpus,
        Boot boot,
        List<Disk> disks,
        List<Nic> networks,
        Extras extras,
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
    /** Begins what is the base of a VM that was spared its boot; no base of a user is called so. */
    private static final String BOOT = "boot:";

    public ResolvedSpec {
        hypervisor = hypervisor == null ? Hypervisor.AUTO : hypervisor;
        disks = List.copyOf(disks);
        networks = networks == null ? List.of() : List.copyOf(networks);
        extras = extras == null ? Extras.NONE : extras;
    }

    /** A spec without an id. */
    public ResolvedSpec(
            String name,
            int memoryMib,
            Cpus cpus,
            Boot boot,
            List<Disk> disks,
            List<Nic> networks,
            Extras extras,
            String base,
            String memory,
            String state,
            boolean strict,
            String spread,
            Hypervisor hypervisor,
            ImageLinux linux,
            Workload workload,
            Boolean itself) {
        this(
                name,
                memoryMib,
                cpus,
                boot,
                disks,
                networks,
                extras,
                base,
                memory,
                state,
                strict,
                spread,
                hypervisor,
                linux,
                workload,
                itself,
                null);
    }

    /** One that is not itself as it was saved. */
    public ResolvedSpec(
            String name,
            int memoryMib,
            Cpus cpus,
            Boot boot,
            List<Disk> disks,
            List<Nic> networks,
            Extras extras,
            String base,
            String memory,
            String state,
            boolean strict,
            String spread,
            Hypervisor hypervisor,
            ImageLinux linux,
            Workload workload) {
        this(
                name,
                memoryMib,
                cpus,
                boot,
                disks,
                networks,
                extras,
                base,
                memory,
                state,
                strict,
                spread,
                hypervisor,
                linux,
                workload,
                null);
    }

    /** A VM that starts what {@code boot} says, on what its host finds best. */
    public ResolvedSpec(
            String name,
            int memoryMib,
            Cpus cpus,
            Boot boot,
            List<Disk> disks,
            List<Nic> networks,
            Extras extras,
            String base,
            String memory,
            String state,
            boolean strict,
            String spread) {
        this(
                name,
                memoryMib,
                cpus,
                boot,
                disks,
                networks,
                extras,
                base,
                memory,
                state,
                strict,
                spread,
                Hypervisor.AUTO,
                null,
                null,
                null);
    }

    /**
     * A disk.
     *
     * @param manifest id of the root chunk of the manifest it starts as, hex
     * @param readOnly whether the guest may not write
     * @param limit how much it may read and write
     * @param image the manifest of its image, where the disk is larger than the image or comes from a snapshot; else null
     * @param wanted the manifest that it was to start as, where it starts as what a first start had made of that; else null
     * @param imageUnknown true if {@code image} names a snapshot that an older version restored, and not an image; else null
     */
    public record Disk(
            String manifest, boolean readOnly, DiskLimit limit, String image, String wanted, Boolean imageUnknown) {
        public Disk {
            limit = limit == null ? DiskLimit.NONE : limit;
        }

        /** A disk whose image is known. */
        public Disk(String manifest, boolean readOnly, DiskLimit limit, String image, String wanted) {
            this(manifest, readOnly, limit, image, wanted, null);
        }

        /** One that starts as it was to. */
        public Disk(String manifest, boolean readOnly, DiskLimit limit, String image) {
            this(manifest, readOnly, limit, image, null);
        }

        /** One as large as its image. */
        public Disk(String manifest, boolean readOnly, DiskLimit limit) {
            this(manifest, readOnly, limit, null);
        }

        /** The same with what is in it now. */
        public Disk now(String content) {
            return new Disk(content, readOnly, limit);
        }

        /** Returns this disk as a snapshot holds it: with that content, and still naming the image that it came from. */
        public Disk savedAs(String content) {
            return new Disk(content, readOnly, limit, origin(), null, imageUnknown);
        }

        /** Returns a disk with the settings of this disk and the content of {@code other}. */
        Disk withContentOf(Disk other) {
            return new Disk(other.manifest, readOnly, limit, other.image, null, other.imageUnknown);
        }

        /** The manifest of what it was made of. */
        public String origin() {
            return image == null ? asWanted().manifest : image;
        }

        /** The same as it was asked for. */
        Disk asWanted() {
            return wanted == null ? this : new Disk(wanted, readOnly, limit, image, null, imageUnknown);
        }

        /** The same that starts as something that was made of it. */
        private Disk startingAs(String other) {
            return other.equals(manifest) ? this : new Disk(other, readOnly, limit, image, manifest, imageUnknown);
        }
    }

    /** Makes manifests of disks that are larger than their image. */
    @FunctionalInterface
    public interface Sizes {
        /** The manifest of a disk that begins as that one, and is zero behind it; both ids are hex. */
        String larger(String manifest, long sizeBytes);
    }

    /**
     * A network interface.
     *
     * @param bridge a bridge of the host, or null to be behind the host's own address
     * @param mac its address, or null until a host has chosen one
     * @param limitMbits most megabits a second each way; 0 for no limit
     * @param ports ports of the host that lead to it
     * @param address the IPv4 address that a host gave it, else null
     */
    public record Nic(String bridge, String mac, int mtu, int limitMbits, List<PortForward> ports, String address) {
        public Nic {
            ports = ports == null ? List.of() : List.copyOf(ports);
        }

        static Nic of(VmSpec.Network network) {
            return new Nic(network.bridge(), network.mac(), network.mtu(), network.limitMbits(), network.ports(), null);
        }

        /** The same as a host made it. */
        public Nic made(GuestNic nic) {
            String given = nic.address() == null ? null : nic.address().split("/", 2)[0];
            return new Nic(bridge, nic.mac(), mtu, limitMbits, ports, given);
        }

        /** One like it of another VM: with an address of its own, and without ports, which this one has. */
        Nic another() {
            return new Nic(bridge, null, mtu, limitMbits, List.of(), null);
        }

        /** What a host is to make. */
        public NicSpec wanted() {
            return new NicSpec(bridge, mac, mtu, ports);
        }
    }

    /** Looks names up in a picture of the cluster. */
    public static ResolvedSpec of(VmSpec spec, Picture picture, Sizes sizes) {
        SnapshotEntry snapshot =
                spec.base() == null ? null : picture.all(Kind.SNAPSHOTS).get(spec.base());
        return snapshot != null
                ? snapshot.begin(spec)
                : of(spec, picture.all(Kind.IMAGES), picture.all(Kind.BASES), picture.kernels(), sizes);
    }

    /**
     * Looks names up.
     *
     * @throws ClusterException NOT_FOUND that names what is missing and what there is
     */
    public static ResolvedSpec of(
            VmSpec spec, Map<String, ImageEntry> images, Map<String, BaseEntry> bases, Kernels kernels, Sizes sizes) {
        return SpecResolver.resolve(spec, images, bases, kernels, sizes);
    }

    private ResolvedSpec copy(
            Boot boot,
            List<Disk> disks,
            List<Nic> networks,
            Extras extras,
            Hypervisor hypervisor,
            ImageLinux linux,
            Workload workload,
            String id) {
        return new ResolvedSpec(
                name,
                memoryMib,
                cpus,
                boot,
                disks,
                networks,
                extras,
                base,
                memory,
                state,
                strict,
                spread,
                hypervisor,
                linux,
                workload,
                itself,
                id);
    }

    private ResolvedSpec with(List<Nic> otherNetworks, Extras otherExtras, Hypervisor otherHypervisor) {
        return copy(boot, disks, otherNetworks, otherExtras, otherHypervisor, linux, workload, id);
    }

    /** The same with other disks, and the Linux and command that go with them. */
    public ResolvedSpec withSystem(List<Disk> otherDisks, ImageLinux otherLinux, Workload otherWorkload) {
        return copy(boot, otherDisks, networks, extras, hypervisor, otherLinux, otherWorkload, id);
    }

    /**
     * As it was saved at one moment.
     *
     * @param savedMemory id of the manifest of its memory, null of a VM that was at rest
     * @param savedState id of its state, likewise
     */
    public ResolvedSpec saved(
            List<Disk> savedDisks, List<VolumeMount> savedVolumes, String savedMemory, String savedState) {
        return starting(name, savedDisks, networks, null, savedMemory, savedState, null)
                .withVolumes(savedVolumes);
    }

    /**
     * A VM that goes on from this saved one.
     *
     * @param snapshot what this is the spec of
     * @param self whether it is the same VM, and not another
     */
    ResolvedSpec goingOn(String snapshot, String newName, List<Nic> newNetworks, boolean self) {
        List<Disk> begun = self ? disks : disksOfCopy();
        ResolvedSpec next = memory == null
                ? starting(newName, begun, newNetworks, null, null, null, null)
                : starting(newName, begun, newNetworks, snapshot, memory, state, self ? true : null);
        return self
                ? next
                : next.withVolumes(extras.volumes().stream()
                        .map(volume -> volume.of(newName))
                        .toList());
    }

    /** Returns the disks for a copy of this saved VM. The origin of a copy is the saved content, not the image. */
    List<Disk> disksOfCopy() {
        return disks.stream().map(disk -> disk.now(disk.manifest())).toList();
    }

    /**
     * The same that goes on where the first start of one like it had come as far as its agent.
     *
     * @param booted that one, as it was saved then
     */
    public ResolvedSpec booted(String key, ResolvedSpec booted) {
        List<Disk> begun = new ArrayList<>();
        for (Disk disk : disks) {
            begun.add(disk.startingAs(booted.disks().get(begun.size()).manifest()));
        }
        return starting(name, begun, networks, BOOT + key, booted.memory(), booted.state(), null)
                .on(booted.hypervisor());
    }

    /** Of a saved one only what all that are started alike have: disks, memory and state. */
    public ResolvedSpec bootAlone() {
        return new ResolvedSpec(
                "boot",
                memoryMib,
                cpus,
                Boot.TEST_GUEST,
                disks,
                List.of(),
                Extras.NONE,
                null,
                memory,
                state,
                false,
                null,
                hypervisor,
                null,
                null);
    }

    /** Whether it is a VM like others that was only spared its boot. */
    public boolean isBooted() {
        return base != null && base.startsWith(BOOT);
    }

    /** Which boot it was spared. */
    public String bootKey() {
        return base.substring(BOOT.length());
    }

    /** What was asked for, whatever its start was made faster by. */
    public ResolvedSpec asWanted() {
        List<Disk> asked = disks.stream().map(Disk::asWanted).toList();
        return (isBooted()
                        ? starting(name, asked, networks, null, null, null, null)
                        : starting(name, asked, networks, base, memory, state, itself))
                .withVolumes(
                        extras.volumes().stream().map(VolumeMount::asWanted).toList());
    }

    /** The same with the disks that a VM has which was made of the same. */
    public ResolvedSpec onDisksOf(ResolvedSpec made) {
        List<Disk> kept = new ArrayList<>(disks);
        for (int i = 0; i < Math.min(disks.size(), made.disks().size()); i++) {
            Disk has = made.disks().get(i);
            if (has.wanted() != null && has.wanted().equals(disks.get(i).manifest())) {
                kept.set(i, disks.get(i).startingAs(has.manifest()));
            }
        }
        return starting(name, kept, networks, base, memory, state, itself);
    }

    /** The same that boots from its disks: saved memory fits only what they were at its moment. */
    public ResolvedSpec booting() {
        return base == null ? this : starting(name, disks, networks, null, null, null, null);
    }

    private ResolvedSpec starting(
            String newName,
            List<Disk> newDisks,
            List<Nic> newNetworks,
            String newBase,
            String newMemory,
            String newState,
            Boolean self) {
        return new ResolvedSpec(
                newName,
                memoryMib,
                cpus,
                boot,
                newDisks,
                newNetworks,
                extras,
                newBase,
                newMemory,
                newState,
                strict,
                spread,
                hypervisor,
                linux,
                workload,
                self,
                id);
    }

    /** The same that starts that. */
    public ResolvedSpec withBoot(Boot other) {
        return copy(other, disks, networks, extras, hypervisor, linux, workload, id);
    }

    /** The same with networks as a host has made them, addresses and all. */
    public ResolvedSpec withNetworks(List<Nic> made) {
        return with(made, extras, hypervisor);
    }

    /** The same with these volumes. */
    public ResolvedSpec withVolumes(List<VolumeMount> volumes) {
        return with(networks, extras.withVolumes(volumes), hypervisor);
    }

    /** What it takes of a host's memory on that hypervisor: its guest's RAM and what runs it. */
    public int costMib(Hypervisor on) {
        // Whether its host has NAT by passt, which takes one, is not known here.
        boolean passt =
                on == Hypervisor.KVM && linux != null && networks.stream().anyMatch(nic -> nic.bridge() == null);
        boolean ownWorker = strict || passt || extras.mounts();
        return memoryMib + Overhead.mib(on, memoryMib, ownWorker);
    }

    /** What its guest is called. */
    public String hostName() {
        String asked = workload == null ? null : workload.guest().hostname();
        return asked == null ? name : asked;
    }

    /** How long the command in its guest may take to end, in seconds. */
    public int patienceS() {
        return workload == null ? 0 : workload.guest().patienceS();
    }

    /** The hypervisor that its host must have, by its label; empty if any will do. */
    public String needs() {
        return hypervisor == Hypervisor.AUTO ? "" : hypervisor.label();
    }

    /** Whether its guest is the built-in test guest for sure, which has no agent. */
    public boolean isTestGuest() {
        return base == null && linux == null && boot.kernel() == null && extras.cd() == null;
    }

    /** The same on that hypervisor. */
    public ResolvedSpec on(Hypervisor chosen) {
        return with(networks, extras, chosen);
    }

    /**
     * Refuses what needs the state of a VM where that cannot be saved, before anything is begun.
     *
     * @throws ClusterException REFUSED that says why
     */
    public void requireSavable() {
        SaveRestrictions.requireSavable(this);
    }

    /**
     * Refuses what no other host has.
     *
     * @throws ClusterException REFUSED that says what
     */
    public void requireNoFolders() {
        SaveRestrictions.requireNoFolders(this);
    }

    /**
     * Refuses what cannot be a base.
     *
     * @throws ClusterException REFUSED that says why
     */
    public void requireMovable() {
        SaveRestrictions.requireMovable(this);
    }

    /** The same with these folders of its host. */
    public ResolvedSpec withFolders(List<FolderMount> folders) {
        return with(networks, new Extras(extras.devices(), extras.volumes(), folders), hypervisor);
    }

    /** Returns this spec with another id, or without one if {@code newId} is null. */
    public ResolvedSpec withId(String newId) {
        return copy(boot, disks, networks, extras, hypervisor, linux, workload, newId);
    }

    /** Whether both specs describe the same VM, and not just two VMs of one name. */
    public boolean isSameVm(ResolvedSpec other) {
        return name.equals(other.name) && Objects.equals(id, other.id);
    }

    /** Returns this saved state for {@code vm} to resume. The state of another VM resumes as a copy, with the addresses of {@code vm}. */
    ResolvedSpec restoredInto(ResolvedSpec vm) {
        if (isSameVm(vm)) {
            return this;
        }
        List<Nic> unaddressed = networks.stream()
                .map(nic -> new Nic(nic.bridge(), null, nic.mtu(), nic.limitMbits(), nic.ports(), null))
                .toList();
        return SpecChange.keepingAddresses(vm, starting(name, disks, unaddressed, base, memory, state, null))
                .withId(vm.id);
    }

    /** The same by another name. */
    public ResolvedSpec named(String other) {
        return starting(other, disks, networks, base, memory, state, itself);
    }

    /** The ports of the host that lead to it. */
    public List<PortForward> hostPorts() {
        return networks.stream().flatMap(nic -> nic.ports().stream()).toList();
    }
}
