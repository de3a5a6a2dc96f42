package dev.stardust.vm.spec;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.vm.spec.network.ClusterInterface;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Adds a VM for each shared volume of a deployment file. That VM alone mounts the volume's disk, and exports it with NFS. */
public final class FileServers {
    /** An empty root disk, which nodes create on first use. */
    public static final String IMAGE = "stardust-file-server";

    private static final String PATH = "/export/volume";
    private static final String SUFFIX = "-nfs";
    private static final int HASH_DIGITS = 6;
    private static final int MEMORY_MIB = 256;
    private static final int ROOT_MIB = 160;
    private static final int HIGHEST_PRIORITY = 1_000;

    /** The interface of a VM that reaches only its file servers, or only its clients. */
    static final VmSpec.Network ISOLATED = new VmSpec.Network(
            null,
            null,
            ClusterInterface.DEFAULT_MTU,
            0,
            List.of(),
            new ClusterInterface(List.of(), List.of(), "", List.of(), List.of(), List.of()));

    private static final Workload SERVING = Workload.builder()
            .command(List.of(HealthCheck.BUILT_IN, "--serve-volume"))
            .health(new HealthCheck(
                    List.of(HealthCheck.BUILT_IN, "--check", Integer.toString(SharedMount.PORT)), 10, 10, 6))
            .build();

    /** The disk of each shared volume, with the settings of all its mounts. */
    private final Map<String, VolumeMount> disks = new HashMap<>();

    /** The first mount of each volume that does not share it. */
    private final Map<String, FieldReader> unshared = new LinkedHashMap<>();

    /** The first read-only mount of each unshared volume that has {@code durability: replicated}. */
    private final Map<String, FieldReader> replicatedReaders = new LinkedHashMap<>();

    FileServers() {}

    /** Returns the name of the VM that serves a volume. */
    public static String nameFor(String volume) {
        String plain = volume.replaceAll("[^a-z0-9-]", "-");
        int most = VmFields.MAX_NAME_LENGTH - SUFFIX.length();
        return plain.equals(volume) && plain.length() <= most
                ? plain + SUFFIX
                : plain.substring(0, Math.min(plain.length(), most - HASH_DIGITS - 1)) + "-"
                        + Sha256.of(volume).substring(0, HASH_DIGITS) + SUFFIX;
    }

    void addUnshared(FieldReader in, VolumeMount mount) {
        unshared.putIfAbsent(mount.name(), in);
        if (mount.readOnly() && mount.replicated() != null) {
            replicatedReaders.putIfAbsent(mount.name(), in);
        }
    }

    /** Records the settings of a shared volume's mount. Errors are recorded in the reader. */
    SharedMount add(FieldReader in, VolumeMount mount, String subpath) {
        VolumeMount earlier = disks.getOrDefault(mount.name(), mount);
        if (earlier.sizeMib() > 0 && mount.sizeMib() > 0 && earlier.sizeMib() != mount.sizeMib()) {
            in.error(
                    "size",
                    "another mount gives volume " + mount.name() + " " + earlier.sizeMib() + " MiB: set one size");
        }
        disks.put(
                mount.name(),
                new VolumeMount(
                        mount.name(),
                        PATH,
                        false,
                        Math.max(earlier.sizeMib(), mount.sizeMib()),
                        null,
                        null,
                        true,
                        mount.dedup() == null ? earlier.dedup() : mount.dedup()));
        return new SharedMount(
                mount.name(), nameFor(mount.name()), mount.path(), subpath, mount.readOnly(), mount.populate() != null);
    }

    /** Returns the servers, followed by the file's VMs, which now wait for their servers. Errors are recorded in the readers. */
    List<VmSpec> addedTo(List<VmSpec> vms, FieldReader file) {
        unshared.forEach((volume, mount) -> {
            if (disks.containsKey(volume)) {
                mount.error("name", "another mount shares volume " + volume + ", so this one needs 'shared: true' too");
            }
        });
        requireReplicatingJobs(vms);
        Map<String, List<VmSpec>> clients = new TreeMap<>();
        vms.forEach(vm -> vm.extras().shares().forEach(mount -> clients.computeIfAbsent(
                        mount.volume(), volume -> new ArrayList<>())
                .add(vm)));
        Set<String> taken = vms.stream().map(VmSpec::replicaGroup).collect(Collectors.toSet());
        clients.keySet().stream()
                .filter(volume -> taken.contains(nameFor(volume)))
                .forEach(volume -> file.error(
                        "vms",
                        "the file server of volume " + volume + " needs the name " + nameFor(volume)
                                + ": rename that entry"));
        return Stream.concat(
                        clients.entrySet().stream().map(each -> server(disks.get(each.getKey()), each.getValue())),
                        vms.stream().map(FileServers::waiting))
                .toList();
    }

    /** Only a writer creates a volume's copies, and only a job takes turns with the readers. */
    private void requireReplicatingJobs(List<VmSpec> vms) {
        vms.stream()
                .filter(vm -> vm.rules().has(Startup.Role.JOB))
                .flatMap(job -> job.extras().volumes().stream())
                .filter(mount -> !mount.readOnly() && mount.replicated() != null)
                .forEach(mount -> replicatedReaders.remove(mount.name()));
        replicatedReaders
                .values()
                .forEach(mount -> mount.error(
                        "durability",
                        "does not apply to a read-only mount: set 'durability' on the VM that writes to the volume"));
    }

    /** The root disk is replicated because it lists the clients that may reclaim their locks after a failover. */
    private static VmSpec server(VolumeMount disk, List<VmSpec> clients) {
        String name = nameFor(disk.name());
        return VmSpec.builder()
                .name(name)
                .replicaGroup(name)
                .memoryMib(MEMORY_MIB)
                .boot(new Boot(null, null, "", BootSpec.Protocol.AUTO, null, List.of()))
                .disks(List.of(new VmSpec.Disk(IMAGE, false, DiskLimit.NONE, ROOT_MIB)))
                .networks(List.of(ISOLATED))
                .extras(MachineOptions.builder()
                        .volumes(List.of(disk))
                        .durability(MachineOptions.REPLICATED)
                        .imageVolumes(
                                clients.stream().anyMatch(vm -> vm.extras().imageVolumes() != null)
                                        ? MachineOptions.REPLICATED
                                        : null)
                        .fileServer(true)
                        .build())
                .strict(clients.stream().anyMatch(VmSpec::strict))
                .workload(SERVING)
                .rules(RunPolicy.builder()
                        .restart(RunPolicy.Restart.UNLESS_STOPPED)
                        .priority(HIGHEST_PRIORITY)
                        .minCopies(clients.stream().allMatch(vm -> vm.rules().minCopies() != null) ? 1 : null)
                        .startup(new Startup(entryOf(name), Startup.Role.SINGLE, Map.of()))
                        .build())
                .build();
    }

    /** No entry of a file can have this name. */
    private static String entryOf(String server) {
        return server + ".";
    }

    private static VmSpec waiting(VmSpec vm) {
        if (vm.extras().shares().isEmpty()) {
            return vm;
        }
        Startup own = vm.rules().startup();
        Map<String, Startup.Condition> needs = new HashMap<>(own.dependsOn());
        vm.extras().shares().forEach(mount -> needs.put(entryOf(mount.server()), Startup.Condition.HEALTHY));
        return vm.toBuilder()
                .rules(vm.rules().toBuilder()
                        .startup(new Startup(own.entry(), own.role(), needs))
                        .build())
                .build();
    }
}
