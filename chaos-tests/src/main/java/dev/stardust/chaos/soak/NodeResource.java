package dev.stardust.chaos.soak;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.bench.disks.DatabaseCluster;
import dev.stardust.chaos.bench.store.DiskUse;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.cli.demo.ProcessTable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** What the nodes of a cluster use, and must release again. */
enum NodeResource {
    HEAP("heap after collection, MiB", 15, 12),
    THREADS("threads", 10, 15),
    DESCRIPTORS("file descriptors", 10, 15),
    /** Under load, each host that runs one of the containers has its own devices for the image's layers. */
    MOUNTS("mounts and loop devices", 25, 0),
    STATE("cluster state, KiB", 10, 8),
    DISK("disk use without logs, MiB", 10, 48);

    private static final int TIMEOUT_S = 120;
    private static final Pattern HEAP_TOTAL = Pattern.compile("(?m)^Total +[0-9]+ +([0-9]+)$");

    /** Logs have their own limits of size or age, which a short run does not reach. */
    private static final Set<String> LOGS = Set.of("audit", "events.log", "node.log", "raft");

    private final String title;
    private final int tolerancePercent;
    private final int tolerance;

    NodeResource(String title, int tolerancePercent, int tolerance) {
        this.title = title;
        this.tolerancePercent = tolerancePercent;
        this.tolerance = tolerance;
    }

    String title() {
        return title;
    }

    /** Returns the highest use that counts as unchanged from an earlier one. */
    long allowedAfter(long earlier) {
        return earlier + earlier * tolerancePercent / 100 + tolerance;
    }

    /** Collects garbage, and returns the use of all nodes together. */
    static Map<NodeResource, Long> measureAll(DatabaseCluster cluster) throws IOException {
        cluster.run("prune");
        Map<NodeResource, Long> use = new EnumMap<>(NodeResource.class);
        for (Member node : cluster.nodes().members()) {
            for (NodeResource resource : values()) {
                use.merge(resource, resource.measure(cluster, node), Long::sum);
            }
        }
        return use;
    }

    private long measure(DatabaseCluster cluster, Member node) throws IOException {
        List<ProcessTable.Found> processes = LocalCluster.nodeProcesses(node);
        ToolException.require(!processes.isEmpty(), node.name() + " has exited");
        int pid = processes.get(0).pid();
        Path proc = Path.of("/proc/" + pid);
        return switch (this) {
            case HEAP -> liveHeapBytes(pid) >> 20;
            case THREADS -> entries(proc.resolve("task"));
            case DESCRIPTORS -> entries(proc.resolve("fd"));
            case MOUNTS -> mounts(proc, node) + loopDevices(node);
            case STATE -> stateBytes(cluster, node) >> 10;
            case DISK -> diskBytes(node) >> 20;
        };
    }

    /** A container's mounts are in the namespace of its shim, whose arguments name the node's directory. */
    private static long mounts(Path proc, Member node) {
        String data = node.data() + "/";
        long own = count(proc.resolve("mountinfo"), data);
        return own
                + ProcessHandle.allProcesses()
                        .map(process -> Path.of("/proc/" + process.pid()))
                        .filter(process -> count(process.resolve("comm"), "stardust-shim") > 0
                                && count(process.resolve("cmdline"), data) > 0)
                        .mapToLong(shim -> count(shim.resolve("mountinfo"), " /run/"))
                        .sum();
    }

    private static long loopDevices(Member node) throws IOException {
        try (Stream<Path> devices = Files.list(Path.of("/sys/block"))) {
            return devices.mapToLong(device -> count(device.resolve("loop/backing_file"), node.data() + "/"))
                    .sum();
        }
    }

    /** Counts the lines that contain a text. A file that is gone has none. */
    private static long count(Path file, String text) {
        try {
            return Files.readAllLines(file, StandardCharsets.ISO_8859_1).stream()
                    .filter(line -> line.contains(text))
                    .count();
        } catch (IOException gone) {
            return 0;
        }
    }

    /** A class histogram starts with a full collection. */
    private static long liveHeapBytes(int pid) {
        String jcmd = Path.of(System.getProperty("java.home"), "bin", "jcmd").toString();
        Matcher total =
                HEAP_TOTAL.matcher(External.run(TIMEOUT_S, List.of(jcmd, Integer.toString(pid), "GC.class_histogram")));
        ToolException.require(total.find(), "jcmd shows no heap of process " + pid);
        return Long.parseLong(total.group(1));
    }

    private static long entries(Path directory) throws IOException {
        try (Stream<Path> entries = Files.list(directory)) {
            return entries.count();
        }
    }

    private static long stateBytes(DatabaseCluster cluster, Member node) throws IOException {
        Path file = cluster.nodes().directory().resolve("state.backup");
        new InProcessCli(cluster.nodes(), node).run("cluster", "backup", file.toString());
        return Files.size(file);
    }

    private static long diskBytes(Member node) {
        Map<String, Long> bytes = DiskUse.byEntry(node.data(), "");
        return bytes.get("")
                - LOGS.stream().mapToLong(log -> bytes.getOrDefault(log, 0L)).sum();
    }
}
