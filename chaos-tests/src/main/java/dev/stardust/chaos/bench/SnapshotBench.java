package dev.stardust.chaos.bench;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/**
 * Measures snapshot and restore of a busy guest with Stardust, QEMU ({@code savevm} and migration to a file) and
 * libvirt. Only one guest runs at a time.
 */
public final class SnapshotBench {
    static final String SAVE = "save";
    static final String PAUSE = "pause";
    static final String BACK = "back";

    private static final int LIMIT_S = 120;
    private static final int PAUSE_GOAL_MS = 30;
    private static final long LOOK_NS = 5_000_000;
    private static final String SAVEVM = "QEMU `savevm`";

    private final LocalCluster cluster;
    private final Consumer<String> type;
    private final Teardown teardown;
    private final Path directory;
    private final Map<String, Timings> took = new LinkedHashMap<>();

    /** @param type runs a CLI command against the cluster's node */
    SnapshotBench(LocalCluster cluster, Consumer<String> type, Teardown teardown) {
        this.cluster = cluster;
        this.type = type;
        this.teardown = teardown;
        directory = cluster.directory();
    }

    String measure(int rounds) throws IOException {
        GuestSpec.writeKernel(directory.resolve("guest.elf"));
        GuestSpec.writeDisk(directory.resolve("disk.img"));
        type.accept("image import --name disk " + directory.resolve("disk.img"));
        if (GuestRunner.kvm().usable()) {
            stardust("kvm", rounds);
        }
        stardust("qemu", rounds);
        qemu(rounds);
        boolean libvirt = External.present("virsh");
        if (libvirt) {
            try (Virsh virsh = teardown.add(new Virsh(directory))) {
                virsh.measure(rounds, of("`virsh save`"));
            }
        }
        ReportTable table = new ReportTable("256 MiB, writing 100 MiB/s; ms", SAVE, "of `savevm`", PAUSE, BACK);
        took.forEach((who, ms) -> table.row(
                who,
                ms.cell(SAVE),
                Timings.ratio(ms.medianMs(SAVE), of(SAVEVM).medianMs(SAVE)),
                ms.cell(PAUSE),
                ms.cell(BACK)));
        return table + "\nGoals: a pause of at most " + PAUSE_GOAL_MS
                + " ms (10 ms on KVM), and a save no slower than QEMU's."
                + (libvirt
                        ? ""
                        : " libvirt was not measured: install the packages libvirt-clients and libvirt-daemon to"
                                + " include it.");
    }

    private Timings of(String who) {
        return took.computeIfAbsent(who, none -> new Timings());
    }

    private void stardust(String hypervisor, int rounds) {
        Timings ms = of("Stardust on " + hypervisor.toUpperCase(Locale.ROOT));
        Path log = cluster.members().get(0).serialLog(hypervisor);
        String vm = "/vms/" + hypervisor;
        job(
                "/vms",
                Map.of(
                        "name",
                        hypervisor,
                        "hypervisor",
                        hypervisor,
                        "memory",
                        GuestSpec.MEMORY_MIB + "MiB",
                        "image",
                        "disk",
                        "args",
                        GuestSpec.commandLine(took.size())));
        for (int round = 0; round <= rounds; round++) {
            String name = hypervisor + "-" + round;
            awaitWork(log);
            ms.time(
                    SAVE,
                    () -> ms.add(
                            PAUSE,
                            job(vm + "/snapshots", Map.of("name", name))
                                            .path("pausedUs")
                                            .asLong()
                                    / 1e3));
            awaitWork(log);
            ms.time(BACK, () -> job(vm + "/restore", Map.of("snapshot", name, "forget", true)));
        }
        awaitWork(log);
        type.accept("rm --force " + hypervisor);
    }

    private JsonNode job(String path, Map<String, Object> body) {
        return job(cluster, path, body);
    }

    public static JsonNode job(LocalCluster cluster, String path, Map<String, Object> body) {
        ApiClient api = cluster.client(cluster.members().get(0));
        return Jobs.await(api, api.post(path, body), path, state -> {});
    }

    /** Waits until the guest has run for another second, in which it checks and rewrites its working set. */
    static void awaitWork(Path log) {
        int wanted = GuestLog.read(log).heartbeats().size() + 1000 / GuestSpec.HEARTBEAT_MS;
        LocalCluster.await(
                "the guest prints more heartbeats",
                LIMIT_S * 1000,
                () -> GuestLog.read(log).heartbeats().size() >= wanted);
        List<String> complaints = GuestLog.read(log).complaints();
        if (!complaints.isEmpty()) {
            throw new ToolException(ToolException.INTERNAL, "the guest found errors: " + complaints);
        }
    }

    private void qemu(int rounds) throws IOException {
        Path disk = directory.resolve("disk.qcow2");
        Path log = directory.resolve("qemu.log");
        External.run(
                LIMIT_S,
                List.of(
                        "qemu-img",
                        "convert",
                        "-O",
                        "qcow2",
                        directory.resolve("disk.img").toString(),
                        disk.toString()));
        List<String> command =
                new ArrayList<>(List.of(Microvm.PROGRAM, "-M", "q35", "-accel", "tcg", "-cpu", "Nehalem-v1"));
        command.addAll(List.of("-m", GuestSpec.MEMORY_MIB + "M", "-nodefaults", "-display", "none"));
        command.addAll(
                List.of("-kernel", directory.resolve("guest.elf").toString(), "-append", GuestSpec.commandLine(1)));
        command.addAll(List.of("-serial", "file:" + log, "-drive", "if=virtio,file=" + disk));
        try (QemuPeer qemu = teardown.add(QemuPeer.start(directory, "peer", command))) {
            ask(qemu, "migrate-set-parameters", Map.of("max-bandwidth", 10L << 30));
            Timings savevm = of(SAVEVM);
            Timings file = of("QEMU, migration to a file");
            for (int round = 0; round <= rounds; round++) {
                String name = "s" + round;
                awaitWork(log);
                savevm.add(PAUSE, savevm.time(SAVE, () -> monitor(qemu, "savevm " + name)));
                awaitWork(log);
                savevm.time(BACK, () -> monitor(qemu, "loadvm " + name));
                awaitWork(log);
                file.time(SAVE, () -> file.add(PAUSE, migrate(qemu)));
            }
        }
    }

    /** Migrates to a file and returns the downtime that QEMU reports, in milliseconds. */
    private double migrate(QemuPeer qemu) {
        Path file = directory.resolve("migrated");
        ask(qemu, "migrate", Map.of("uri", "exec:cat >'" + file + "'"));
        long endNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(LIMIT_S);
        while (true) {
            JsonNode now = ask(qemu, "query-migrate", Map.of());
            String status = now.path("status").asText();
            if (status.equals("completed")) {
                ask(qemu, "cont", Map.of());
                External.run(LIMIT_S, List.of("sync", file.toString()));
                return now.path("downtime").asDouble();
            }
            if (status.equals("failed") || System.nanoTime() > endNs) {
                throw new ToolException(
                        ToolException.INTERNAL, "QEMU's migration to a file failed or timed out: " + now);
            }
            LockSupport.parkNanos(LOOK_NS);
        }
    }

    private static void monitor(QemuPeer qemu, String line) {
        String answer =
                ask(qemu, "human-monitor-command", Map.of("command-line", line)).asText();
        if (!answer.isBlank()) {
            throw new ToolException(ToolException.INTERNAL, "QEMU rejected the command '" + line + "': " + answer);
        }
    }

    private static JsonNode ask(QemuPeer qemu, String command, Map<String, Object> arguments) {
        try {
            return qemu.execute(command, arguments);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
