package dev.stardust.chaos.bench.migrate;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;

/** Measures the CPU time of each stage of a migration, by the names of the nodes' and workers' threads. */
final class StageMeter {
    /** A thread's time is lost when its process exits, so it is sampled. A pooled thread keeps its last stage. */
    private static final int SAMPLE_MS = 1_000;

    /** Aeron names this thread after its directory. */
    private static final String DRIVER = "/";

    enum Stage {
        SCAN("source: copy, hash and encode", true, "scan-pages", "send-"),
        COMPRESS("source: compress", true, "compress"),
        ENCRYPT("source: encrypt", true, "page-link"),
        SEND("source: Aeron and UDP", true, DRIVER),
        RECEIVE("target: Aeron and UDP", false, DRIVER),
        APPLY("target: decrypt, decompress and apply", false, "recv-", "decompress");

        final String label;
        private final boolean onSource;

        @SuppressWarnings("ImmutableEnumChecker") // List.of is immutable.
        private final List<String> threads;

        Stage(String label, boolean onSource, String... threadPrefixes) {
            this.label = label;
            this.onSource = onSource;
            threads = List.of(threadPrefixes);
        }
    }

    /** Whether each process belongs to the source. */
    private final Map<Integer, Boolean> processes = new HashMap<>();

    private final Member target;
    private final Map<String, Long> seenNs = new HashMap<>();
    private final Map<String, Stage> lastStages = new HashMap<>();
    private final Map<Stage, Double> seconds = new EnumMap<>(Stage.class);
    private final Lane sampler = Background.shared().lane("stage-meter");

    StageMeter(Member source, Member target) {
        this.target = target;
        Stream.concat(LocalCluster.nodeProcesses(source).stream(), LocalCluster.workerProcesses(source).stream())
                .forEach(process -> processes.put(process.pid(), true));
        LocalCluster.nodeProcesses(target).forEach(process -> processes.put(process.pid(), false));
        sample();
        seconds.clear();
        sampler.every(SAMPLE_MS, "measuring the threads", this::sample);
    }

    /** Returns the CPU time of each stage, in seconds. */
    Map<Stage, Double> stop() {
        sampler.finish();
        sample();
        return seconds;
    }

    private synchronized void sample() {
        if (!seconds.containsKey(Stage.APPLY)) {
            LocalCluster.workerProcesses(target).forEach(process -> processes.put(process.pid(), false));
        }
        processes.forEach((pid, onSource) -> {
            String[] threads = new File("/proc/" + pid + "/task").list();
            for (String thread : threads == null ? new String[0] : threads) {
                sample(Path.of("/proc", pid.toString(), "task", thread), onSource);
            }
        });
    }

    private void sample(Path thread, boolean onSource) {
        try {
            String stat = new String(Files.readAllBytes(thread.resolve("stat")), StandardCharsets.ISO_8859_1);
            String name = stat.substring(stat.indexOf('(') + 1, stat.lastIndexOf(')'));
            String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ", 14);
            long ns = (Long.parseLong(fields[11]) + Long.parseLong(fields[12])) * 10_000_000;
            long before = Objects.requireNonNullElse(seenNs.put(thread.toString(), ns), 0L);
            for (Stage stage : Stage.values()) {
                if (stage.onSource == onSource && stage.threads.stream().anyMatch(name::startsWith)) {
                    lastStages.put(thread.toString(), stage);
                }
            }
            Stage stage = lastStages.get(thread.toString());
            if (stage != null && ns > before) {
                seconds.merge(stage, (ns - before) / 1e9, Double::sum);
            }
        } catch (IOException e) {
            seenNs.remove(thread.toString()); // The thread has exited.
        }
    }
}
