package dev.stardust.chaos.fault;

import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** The volume and the Linux VMs of one {@link MoveKind}, with the checksums of their data. */
final class MovingSet {
    static final String IMAGE = "busybox";

    private static final int TIMEOUT_MS = 120_000;

    /** Makes Linux cheaper to emulate. The timer check fails on a busy host. */
    private static final String CMDLINE = "mitigations=off cryptomgr.notests no_timer_check";

    private static final String ON_VOLUME = "/data/file";
    private static final String ON_DISK = "/root/file";
    private static final String BOOT_ID = "/proc/sys/kernel/random/boot_id";

    final MoveKind kind;
    final String volume;
    final List<String> running = new ArrayList<>();
    final List<String> stopped = new ArrayList<>();

    private final TestCluster cluster;
    private final String writer;
    private final String volumeSum;
    private final String diskSum;

    /** The checksums that each VM which migrates live must still report, one of them for its boot id. */
    private final Map<String, String> liveSums = new HashMap<>();

    /** Creates the volume and the VMs on a host. Their names start with {@code name}. */
    MovingSet(TestCluster cluster, MoveKind kind, String name, Member host) {
        this.cluster = cluster;
        this.kind = kind;
        volume = name;
        writer = name + "-w";
        cli("volume create " + volume + " --size 64MiB --host " + host.name());
        run(writer, "");
        volumeSum = fill(ON_VOLUME);
        diskSum = fill(ON_DISK);
        switch (kind) {
            case STOPPED -> stop(writer);
            case RESTART -> running.add(writer);
            case VOLUME -> cli("rm --force " + writer);
            case READERS -> {
                stop(writer);
                for (String reader : List.of(name + "-a", name + "-b")) {
                    run(reader, ":ro");
                    addLive(reader);
                }
            }
            case WRITER -> {
                cli("stop " + writer);
                run(name + "-r", ":ro");
                stop(name + "-r");
                start(writer);
                addLive(writer);
            }
            case LIVE, POSTCOPY -> throw new IllegalArgumentException("a plain live migration has no volume");
        }
    }

    boolean migratesLive() {
        return !liveSums.isEmpty();
    }

    List<String> vms() {
        return Stream.concat(running.stream(), stopped.stream()).toList();
    }

    private String cli(String command, String... more) {
        return new InProcessCli(cluster.nodes(), cluster.members().get(0))
                .run(Stream.concat(Stream.of(command.split(" ")), Stream.of(more))
                        .toArray(String[]::new));
    }

    private String shell(String vm, String script) {
        return cli("exec " + vm + " sh -c", script);
    }

    private void run(String vm, String mode) {
        cli(
                "run -d --memory 128MiB --name " + vm + " -v " + volume + ":/data" + mode + " --cmdline",
                CMDLINE,
                IMAGE,
                "sleep",
                "100000");
        awaitReady(vm);
    }

    private void start(String vm) {
        cli("start " + vm);
        awaitReady(vm);
    }

    private void awaitReady(String vm) {
        LocalCluster.await(
                vm + " is ready",
                TIMEOUT_MS,
                () -> cluster.api().get("/vms/" + vm).path("ready").asBoolean());
    }

    private void stop(String vm) {
        cli("stop " + vm);
        stopped.add(vm);
    }

    private void addLive(String vm) {
        running.add(vm);
        liveSums.put(vm, sum(vm, BOOT_ID + " " + ON_VOLUME));
    }

    private String fill(String file) {
        shell(writer, "head -c 4194304 /dev/urandom >" + file + "; sync");
        return sum(writer, file);
    }

    private String sum(String vm, String files) {
        return shell(vm, "echo 3 >/proc/sys/vm/drop_caches; md5sum " + files);
    }

    private boolean runs(String vm) {
        return cluster.api().get("/vms/" + vm).path("state").asText().equals("running");
    }

    /** Compares the data with the original, and removes the VMs and the volume. Returns the differences. */
    List<String> verifyAndRemove() {
        List<String> wrong = new ArrayList<>();
        liveSums.forEach((vm, expected) -> {
            // The caller has checked that only the kill has stopped a VM.
            if (runs(vm) && !sum(vm, BOOT_ID + " " + ON_VOLUME).equals(expected)) {
                wrong.add(vm + " has rebooted, or reads other data from the volume");
            }
        });
        vms().stream().filter(vm -> !vm.equals(writer)).forEach(vm -> cli("rm --force " + vm));
        if (kind == MoveKind.VOLUME) {
            run(writer, "");
        } else {
            if (!runs(writer)) {
                cli("start " + writer);
            }
            awaitReady(writer);
            if (!sum(writer, ON_DISK).equals(diskSum)) {
                wrong.add("the disk of " + writer + " has changed");
            }
        }
        if (!sum(writer, ON_VOLUME).equals(volumeSum)) {
            wrong.add("the content of the volume has changed");
        }
        cli("rm --force " + writer);
        cli("volume rm " + volume);
        return wrong;
    }
}
