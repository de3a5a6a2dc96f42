package dev.stardust.vm.spec;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.spec.network.PublishedPort;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Parses one entry of the {@code vms} list in a deployment file. */
final class VmFields {
    static final Pattern NAME = Pattern.compile("[a-z0-9-]{1,40}");
    static final String NAME_RULE = "a name of 1 to 40 characters from a-z, 0-9 and -";
    static final int LEAST_MEMORY_MIB = 8;
    static final int MOST_CPUS = 32;
    private static final int USUAL_MEMORY_MIB = 256;

    static final int MAX_NAME_LENGTH = 40;

    /** The maximum size of a writable disk. */
    private static final int MOST_DISK_MIB = VolumeMount.MOST_SIZE_MIB;

    private static final int MAX_IOPS = 10_000_000;
    static final int MAX_LABELS = 64;

    /** The VMM's limit for a kernel command line, excluding the options that the VMM appends. */
    private static final int MAX_ARGS_BYTES = 2047;

    private static final Pattern ARGS = Pattern.compile("[\\x20-\\x7e]*");
    private static final Pattern MODULE_ARGS = Pattern.compile("[\\x20-\\x7e]{0,255}");
    private static final Pattern PATH = Pattern.compile("/[^\\x00]{0,4000}");
    private static final Pattern ENTRY = Pattern.compile("[\\x20-\\x7e]{1,100}");
    private static final Pattern DISK_LIMIT = Pattern.compile("[1-9][0-9]{0,4}MiB/s");
    static final Pattern LABEL_KEY = Pattern.compile("[^=\\s\\p{Cntrl}]{1,128}");
    static final Pattern LABEL_VALUE = Pattern.compile("[^\\p{Cntrl}]{0,255}");
    private static final Pattern PROTOCOL = Pattern.compile(Arrays.stream(BootSpec.Protocol.values())
            .map(protocol -> protocol.name().toLowerCase(Locale.ROOT))
            .collect(Collectors.joining("|")));

    private static final Pattern CPU = Pattern.compile(String.join("|", CpuTemplate.labels()));
    private static final Pattern ISOLATION = Pattern.compile("shared|strict");

    private VmFields() {}

    /**
     * Returns one spec per replica, or none if the entry has no valid name. Errors are recorded in the reader.
     *
     * @param counts overrides of the replica count by entry name; a used override is removed from the map
     */
    static List<VmSpec> read(FieldReader in, FileScope file, Map<String, Integer> counts) {
        String name = in.requiredText("name", NAME, NAME_RULE);
        int written = in.wholeNumber("count", 0, 1, DeploymentSpec.MAX_COUNT);
        // A Compose service can be scaled to 0 without a count.
        boolean scaled = counts.containsKey(name)
                && (in.has("count") || (in.has("imageVolumes") && in.has("pruneReplicas") && counts.get(name) != 1));
        int count = scaled ? counts.remove(name) : written;
        if (count < 0 || count > DeploymentSpec.MAX_COUNT) {
            in.error("count", "expected an integer from 0 to " + DeploymentSpec.MAX_COUNT + ", got " + count);
            return List.of();
        }
        String image = in.text("image", null, NAME, "an image name");
        String base = in.text("base", null, NAME, "the name of a base or snapshot");
        int memoryMib =
                in.memoryMib("memory", base == null ? USUAL_MEMORY_MIB : 0, LEAST_MEMORY_MIB, MemoryLayout.MOST_MIB);
        Cpus cpus = new Cpus(
                in.wholeNumber("cpus", 1, 1, MOST_CPUS),
                CpuTemplate.labelled(in.text("cpu", "host", CPU, "one of " + String.join(", ", CpuTemplate.labels())))
                        .orElse(null));
        Boot boot = boot(in);
        List<VmSpec.Disk> disks = disks(in, image);
        List<VmSpec.Network> networks = NetworkFields.read(in, file, name);
        List<HttpRoute> http = HttpFields.read(in, file, networks);
        MachineOptions extras = MachineOptions.read(in, cpus.count(), memoryMib, file);
        if (!extras.shares().isEmpty() && networks.isEmpty()) {
            networks = List.of(FileServers.ISOLATED);
        } else if (!extras.shares().isEmpty() && networks.get(0).cluster() == null) {
            in.error(
                    "volumes",
                    "a VM with a shared volume cannot have only NAT or a bridge: add 'network: NAME' to the file");
        }
        RunPolicy rules = placed(
                RunPolicy.read(in, file.recreate, extras.replicatesDisks()),
                file.prefix,
                in.has("count") ? networks : List.of());
        boolean strict =
                in.text("isolation", "shared", ISOLATION, "shared or strict").equals("strict");
        var labels = in.texts(
                "labels",
                MAX_LABELS,
                LABEL_KEY,
                LABEL_VALUE,
                "a label needs a key of at most 128 characters without spaces or '=', and a single-line"
                        + " value of at most 255 characters");
        String spread = in.flag("spread", false) || rules.apart() ? file.deployment + "/" + name : file.spread;
        Hypervisor hypervisor = RuntimeFields.read(in);
        Workload workload = WorkloadFields.read(in);
        Integer reservedMib = workload.guest().sandboxSettings().reservedMemoryMib();
        if (reservedMib != null && base == null && reservedMib >= memoryMib) {
            in.error("reservedMemory", "expected less than the VM's memory of " + memoryMib + "MiB");
        }
        RuntimeFields.requireSupported(in, hypervisor, extras, workload);
        requireNoneHidden(in, extras, workload);
        SecretFields.requireVolumes(in, extras, workload);
        rules = rules.toBuilder()
                .startup(Startup.read(in, name, rules))
                .http(http)
                .build();
        SnapshotPolicy snapshots = SnapshotPolicy.read(in);
        if (snapshots != null && (!extras.folders().isEmpty() || boot.protocol() == BootSpec.Protocol.BIOS)) {
            in.error(
                    "snapshots",
                    "a VM with a host directory or 'boot: bios' cannot be snapshotted: remove 'snapshots'");
        }
        if (extras.replicatesDisks() && rules.from() == RunPolicy.Origin.SNAPSHOT) {
            in.error(
                    "restartFrom",
                    "a VM with 'durability: replicated' restarts from its replicas, which are newer than any snapshot: remove 'restartFrom'");
        }
        if (extras.replicatesDisks() && base == null && (!rules.runsAgain() || rules.from() == RunPolicy.Origin.HOST)) {
            in.error(
                    "durability",
                    "only a failover reads the replicas, and this VM would never fail over: set a restart policy such as 'always', without 'restartFrom: host'");
        }
        if (extras.replicatesDisks() && base == null && disks.stream().allMatch(VmSpec.Disk::readOnly)) {
            in.error(
                    "durability",
                    "applies to the VM's own disks, but it has no writable one: set 'image', or set 'durability' on a volume");
        }
        in.finish();
        String suffix = in.has("count") ? "-" + count : "";
        if ((file.prefix + name + suffix).length() > MAX_NAME_LENGTH) {
            in.error(
                    "name",
                    "the name is longer than " + MAX_NAME_LENGTH + " characters once the "
                            + (file.prefix.isEmpty()
                                    ? "replica suffix " + suffix + " is added"
                                    : "prefix is added: " + file.prefix + name + suffix));
        }
        if (name.isEmpty()) {
            return List.of();
        }
        VmSpec spec = VmSpec.builder()
                .name(file.prefix + name)
                .replicaGroup(file.prefix + name)
                .base(base)
                .memoryMib(memoryMib)
                .cpus(cpus)
                .boot(boot)
                .disks(disks)
                .networks(networks)
                .extras(extras)
                .strict(strict)
                .labels(labels)
                .spread(spread)
                .hypervisor(hypervisor)
                .workload(workload)
                .snapshots(snapshots)
                .rules(rules)
                .build();
        return in.has("count") || scaled
                ? IntStream.rangeClosed(1, count)
                        .mapToObj(i -> replica(spec, i))
                        .toList()
                : List.of(spec);
    }

    /** Each replica gets its own copy of a writable volume. */
    private static VmSpec replica(VmSpec entry, int number) {
        return entry.toBuilder()
                .name(entry.name() + "-" + number)
                .extras(entry.extras()
                        .withVolumes(entry.extras().volumes().stream()
                                .map(volume -> volume.readOnly()
                                        ? volume
                                        : volume.named(VolumeMount.shortened(volume.name() + "-" + number)))
                                .toList()))
                .build();
    }

    /** Replicas that publish a port in host mode cannot share a host. */
    private static RunPolicy placed(RunPolicy rules, String prefix, List<VmSpec.Network> ofReplicas) {
        boolean hostMode = ofReplicas.stream()
                .anyMatch(network -> network.cluster() != null
                        && network.cluster().ports().stream().anyMatch(PublishedPort::hostMode));
        return rules.toBuilder()
                .with(rules.with() == null ? null : prefix + rules.with())
                .apart(rules.apart() || hostMode)
                .build();
    }

    /** Rejects a tmpfs that would cover the mount point of a volume, a host directory or the persistent memory. */
    private static void requireNoneHidden(FieldReader in, MachineOptions extras, Workload workload) {
        GuestSetup guest = workload.guest();
        workload.secretUses().stream()
                .filter(use -> use.file() != null && guest.hides(use.file().path()))
                .forEach(use -> in.error(
                        "tmpfs",
                        "this tmpfs would hide the file mounted at "
                                + use.file().path()));
        if (guest.tmpfs() != null) {
            if (extras.persistentMemory() != null) {
                guest.tmpfs().keySet().stream()
                        .filter(path -> path.matches("/run(/(persistent|stardust)(/.*)?)?"))
                        .forEach(
                                path -> in.error(
                                        "tmpfs",
                                        "a tmpfs at " + path
                                                + " would hide the persistent memory: remove it, since /run is in memory already"));
            }

            extras.mountPoints().stream()
                    .filter(guest::hides)
                    .forEach(path ->
                            in.error("tmpfs", "this tmpfs would hide the volume or host directory mounted at " + path));
        }
    }

    private static Boot boot(FieldReader in) {
        String kernel = in.text("kernel", null, PATH, "the absolute path of a kernel on the hosts");
        String initrd = in.text("initrd", null, PATH, "the absolute path of an initial RAM disk on the hosts");
        String args = commandLine(in);
        String protocol =
                in.text("boot", "auto", PROTOCOL, "one of " + PROTOCOL.pattern().replace("|", ", "));
        if (initrd != null && kernel == null) {
            in.error("initrd", "an initrd needs a kernel: set 'kernel'");
        }
        boolean bios = protocol.equals("bios");
        boolean fromCd = in.has("cd") && kernel == null;
        if (bios && !fromCd) {
            in.error("boot", "'bios' boots from the CD drive: set 'cd', and remove 'kernel'");
        }
        if (bios && !args.isEmpty()) {
            in.error("args", "with 'boot: bios' the CD's boot loader sets the kernel command line: remove 'args'");
        }
        String isoEntry = in.text("isoEntry", null, ENTRY, "the number, title or id of an entry in the CD's boot menu");
        if (isoEntry != null && (!fromCd || bios)) {
            in.error(
                    "isoEntry",
                    "applies only when the kernel is taken from the CD: set 'cd', and remove 'kernel' and"
                            + " 'boot: bios'");
        }
        return new Boot(
                kernel,
                initrd,
                args,
                BootSpec.Protocol.valueOf(protocol.toUpperCase(Locale.ROOT)),
                isoEntry,
                modules(in));
    }

    private static List<Boot.Loaded> modules(FieldReader in) {
        List<Boot.Loaded> modules = new ArrayList<>();
        for (YamlNode node : in.list("modules", Boot.MOST_MODULES)) {
            FieldReader module = new FieldReader(in.errors(), in.path("modules[" + modules.size() + "]"), node);
            modules.add(new Boot.Loaded(
                    module.requiredText("path", PATH, "the absolute path of a file on the hosts"),
                    module.text("args", "", MODULE_ARGS, "up to 255 printable ASCII characters")));
            module.finish();
        }
        if (!modules.isEmpty() && (!in.has("kernel") || in.has("initrd"))) {
            in.error("modules", "modules need a Multiboot kernel: set 'kernel', and remove 'initrd'");
        }
        return modules;
    }

    /** Builds the kernel command line from {@code fastBoot}, {@code args} (if it is a string) and {@code cmdline}. */
    private static String commandLine(FieldReader in) {
        String rule = "a kernel command line in printable ASCII";
        String args = in.isList(WorkloadFields.ARGUMENTS) ? "" : in.text(WorkloadFields.ARGUMENTS, "", ARGS, rule);
        String line = Stream.of(FastBoot.read(in), args, in.text("cmdline", "", ARGS, rule))
                .filter(words -> !words.isEmpty())
                .collect(Collectors.joining(" "));
        if (in.has("cmdline") && in.has("base")) {
            in.error("cmdline", "a VM that starts from a base does not boot a kernel: remove 'cmdline'");
        }
        if (line.length() > MAX_ARGS_BYTES) {
            in.error(
                    args.isEmpty() ? "cmdline" : "args",
                    "expected a kernel command line of at most " + MAX_ARGS_BYTES + " bytes, got " + line.length());
        }
        return line;
    }

    private static List<VmSpec.Disk> disks(FieldReader in, String image) {
        List<VmSpec.Disk> disks = new ArrayList<>();
        Integer size = sizeMib(in, "diskSize");
        if (image != null) {
            disks.add(new VmSpec.Disk(image, false, DiskLimit.NONE, size));
        } else if (size != null) {
            in.error(
                    "diskSize",
                    "applies to the disk created from 'image': set 'image', or set 'size' on an entry of 'disks'");
        }
        List<YamlNode> more = in.list("disks", VmLimits.MAX_DISKS - disks.size());
        for (int i = 0; i < more.size(); i++) {
            FieldReader disk = new FieldReader(in.errors(), in.path("disks[" + i + "]"), more.get(i));
            String of = disk.requiredText("image", NAME, "an image name");
            disks.add(new VmSpec.Disk(of, disk.flag("readonly", false), limit(disk), sizeMib(disk, "size")));
            disk.finish();
        }
        return disks;
    }

    /** Returns null if the field is absent. */
    private static Integer sizeMib(FieldReader in, String field) {
        int mib = in.sizeMib(field, 0, 1, MOST_DISK_MIB, "a size like 512MiB or 20GiB");
        return mib == 0 ? null : Integer.valueOf(mib);
    }

    private static DiskLimit limit(FieldReader disk) {
        String limit = disk.text("limit", null, DISK_LIMIT, "a limit like 100MiB/s");
        return new DiskLimit(
                limit == null ? 0 : Integer.parseInt(limit.substring(0, limit.indexOf('M'))),
                disk.wholeNumber("iops", 0, 1, MAX_IOPS));
    }
}
