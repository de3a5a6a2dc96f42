package dev.stardust.vm.catalog;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.device.DeviceKinds;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.FolderMount;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.Workload;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * The value of the registry key {@code snapshots/NAME}: a VM as it was at one moment. Its content never changes once it is made.
 *
 * @param spec the VM, with its disks of that moment, and with its memory and state if it ran
 * @param made when, as of ISO 8601
 * @param message what its owner notes of it, or null
 * @param parent the snapshot that the VM had come from or that was made of it before, or null
 * @param ownBytes what the chunk store had not before
 * @param pausedUs how long the guest stood still for it
 * @param scheduled true if its VM's policy made it, and may remove it; else null
 * @param part what it holds alone, or null; the ids of its disks then only tell how these were
 * @param marks any of {@link #PROTECTED}, {@link #AUTOMATIC} and {@link #UNFLUSHED}; null for none
 * @param revision the revision of its deployment that the VM ran, or null
 */
public record SnapshotEntry(
        ResolvedSpec spec,
        String made,
        String message,
        String parent,
        long ownBytes,
        long pausedUs,
        Boolean scheduled,
        Part part,
        Set<String> marks,
        Integer revision) {
    /** Marks a snapshot that cannot be removed. */
    public static final String PROTECTED = "protected";

    /** Marks a snapshot that was taken unasked, to save state that a restore, a reset or a failover replaced. */
    public static final String AUTOMATIC = "automatic";

    /** Marks a disk snapshot that may lack recent writes, because the guest could not flush them. */
    public static final String UNFLUSHED = "unflushed";

    public SnapshotEntry {
        marks = marks == null || marks.isEmpty() ? null : Collections.unmodifiableSet(new TreeSet<>(marks));
    }

    /** A snapshot without marks. */
    public SnapshotEntry(
            ResolvedSpec spec,
            String made,
            String message,
            String parent,
            long ownBytes,
            long pausedUs,
            Boolean scheduled,
            Part part) {
        this(spec, made, message, parent, ownBytes, pausedUs, scheduled, part, null, null);
    }

    /**
     * A part of a VM.
     *
     * @param type {@link #MEMORY}, with processors and devices, or {@link #DEVICE}
     * @param devices what these told of themselves
     */
    public record Part(String type, JsonNode devices) {
        public static final String MEMORY = "memory";
        public static final String DEVICE = "device";
    }

    /** One with its disks. */
    public SnapshotEntry(
            ResolvedSpec spec,
            String made,
            String message,
            String parent,
            long ownBytes,
            long pausedUs,
            Boolean scheduled) {
        this(spec, made, message, parent, ownBytes, pausedUs, scheduled, null);
    }

    /** One that somebody asked for. */
    public SnapshotEntry(ResolvedSpec spec, String made, String message, String parent, long ownBytes, long pausedUs) {
        this(spec, made, message, parent, ownBytes, pausedUs, null);
    }

    /** Whether it has memory, and not disks alone. */
    public boolean ran() {
        return spec.memory() != null;
    }

    /** The same, with another parent. */
    public SnapshotEntry after(String other) {
        return new SnapshotEntry(spec, made, message, other, ownBytes, pausedUs, scheduled, part, marks, revision);
    }

    /** Returns this snapshot as one of a VM that ran revision {@code number}, which may be null. */
    public SnapshotEntry ofRevision(Integer number) {
        return new SnapshotEntry(spec, made, message, parent, ownBytes, pausedUs, scheduled, part, marks, number);
    }

    /** Whether the snapshot has that mark. */
    public boolean has(String mark) {
        // Older versions set no marks; their automatic snapshots are known by the message.
        boolean olderAutomatic = spec.id() == null
                && message != null
                && (message.startsWith("before it went back to ") || message.startsWith("left behind on "));
        return (marks != null && marks.contains(mark)) || (olderAutomatic && mark.equals(AUTOMATIC));
    }

    /** Returns this snapshot with a mark set or cleared. */
    public SnapshotEntry marked(String mark, boolean set) {
        Set<String> all = new TreeSet<>(marks == null ? Set.of() : marks);
        if (set) {
            all.add(mark);
        } else {
            all.remove(mark);
        }
        return new SnapshotEntry(spec, made, message, parent, ownBytes, pausedUs, scheduled, part, all, revision);
    }

    /** Whether the snapshot's VM still exists. A later VM of the same name does not count. */
    public boolean hasOwner(Picture picture) {
        return picture.find(Kind.VMS, spec.name())
                .filter(vm -> vm.spec().isSameVm(spec))
                .isPresent();
    }

    /** Its VM, for what needs the disks; REFUSED if it has none. */
    public ResolvedSpec whole(String snapshot) {
        if (part != null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "snapshot " + snapshot + " is of type " + part.type() + " and has no disks, so it serves VM "
                            + spec.name() + " alone: make one without --type");
        }
        return spec;
    }

    /** What keeps a VM that was just saved as {@code now} from going on from this memory. */
    public Optional<String> unfitFor(ResolvedSpec now) {

        return contents(spec).equals(contents(now))
                ? Optional.empty()
                : Optional.of("its disks or volumes have changed since, and memory fits only those of its moment");
    }

    private static List<String> contents(ResolvedSpec vm) {
        return Stream.concat(
                        vm.disks().stream().map(ResolvedSpec.Disk::manifest),
                        vm.extras().volumes().stream().map(volume -> volume.name() + " " + volume.content()))
                .toList();
    }

    /** The VM goes back to it. */
    public ResolvedSpec back(String snapshot) {
        return spec.goingOn(snapshot, spec.name(), spec.networks(), true);
    }

    /** Another VM that begins as this one, with a name and addresses of its own. */
    public ResolvedSpec another(String snapshot, String name) {
        return whole(snapshot)
                .goingOn(
                        snapshot,
                        name,
                        spec.networks().stream().map(ResolvedSpec.Nic::another).toList(),
                        false);
    }

    /**
     * A VM that is to start from it.
     *
     * @throws ClusterException USAGE when what is asked for is not what was saved
     */
    public ResolvedSpec begin(VmSpec wanted) {
        String snapshot = wanted.base();
        ResolvedSpec began = another(snapshot, wanted.name());
        List<FolderMount> folders = wanted.extras().folders();
        if (!folders.isEmpty()) {
            if (ran() || spec.linux() == null) {
                throw refused(
                        wanted, "which can take a folder only if it boots a Linux from its disks: leave folders out");
            }
            began = began.withFolders(folders);
        }
        if (!wanted.disks().isEmpty()
                || !wanted.extras().equals(new Extras(Map.of(), List.of(), folders))
                || !wanted.workload().equals(Workload.OF_IMAGE)) {
            throw refused(
                    wanted,
                    "which has its disks, devices and command: leave images, volumes, " + DeviceKinds.names()
                            + ", command, env, secrets and health out");
        }
        if (wanted.memoryMib() != 0 && wanted.memoryMib() != spec.memoryMib()) {
            throw refused(
                    wanted, "which has " + spec.memoryMib() + " MiB of memory: leave memory out or give just that");
        }
        if (!wanted.cpus().equals(Cpus.ONE) && !wanted.cpus().equals(spec.cpus())) {
            throw refused(
                    wanted,
                    "which has " + spec.cpus().count() + " CPUs ("
                            + spec.cpus().template().label() + "): leave cpus and cpu out or give just that");
        }
        return wanted.networks().isEmpty() ? began : began.withNetworks(networks(wanted));
    }

    /** Those of the snapshot, with ports, addresses and limits as they are asked for. */
    private List<ResolvedSpec.Nic> networks(VmSpec wanted) {
        List<ResolvedSpec.Nic> nics = new ArrayList<>();
        for (VmSpec.Network network : wanted.networks()) {
            ResolvedSpec.Nic nic = ResolvedSpec.Nic.of(network);
            int index = nics.size();
            if (index >= spec.networks().size()
                    || !Objects.equals(nic.bridge(), spec.networks().get(index).bridge())
                    || nic.mtu() != spec.networks().get(index).mtu()) {
                break;
            }
            nics.add(nic);
        }
        if (nics.size() != wanted.networks().size()
                || nics.size() != spec.networks().size()) {
            throw refused(
                    wanted,
                    "whose networks are " + words(spec.networks())
                            + ": leave networks out, or give the same with other ports");
        }
        return nics;
    }

    private static String words(List<ResolvedSpec.Nic> nics) {
        return nics.isEmpty()
                ? "none"
                : String.join(
                        ", ",
                        nics.stream()
                                .map(nic -> nic.bridge() == null ? "nat" : "bridge:" + nic.bridge())
                                .toList());
    }

    private static ClusterException refused(VmSpec wanted, String why) {
        return new ClusterException(
                ErrorCode.USAGE, "VM " + wanted.name() + " starts from snapshot " + wanted.base() + ", " + why);
    }
}
