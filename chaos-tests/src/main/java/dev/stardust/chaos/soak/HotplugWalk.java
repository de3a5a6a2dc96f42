package dev.stardust.chaos.soak;

import dev.stardust.chaos.ToolException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Random;

/**
 * Takes a Linux VM through a seeded random sequence of resizes, device changes, snapshots, restores and migrations.
 * After each step, the guest verifies its hardware, its memory and its disks.
 */
public final class HotplugWalk {
    /** The arguments of {@code run} for the VM. */
    public static final String RUN =
            "-d --name walker --host node-1 --memory 256MiB --tmpfs /m:size=64m busybox sleep 100000";

    /** Verifies the data of the previous step, and writes new data. New pages come from added memory first. */
    private static final String VERIFY =
            """
        set -e; sync; echo 3 >/proc/sys/vm/drop_caches
        for dir in /m /root $(grep -o ' /data ' /proc/mounts); do
          cd $dir
          [ ! -e sums ] || md5sum -cs sums
          head -c 300000 /dev/urandom >file$((RANDOM % 4)); md5sum file? >sums
        done
        disk=$(grep -lx disk-1 /sys/block/*/serial | cut -d/ -f4)
        echo $(nproc) $(cat /m/mark) $(cat /data/mark 2>/dev/null || echo -) $([ -z "$disk" ] && echo - || head -c 4 /dev/$disk) \\
          $(ip -o -4 addr | grep -c eth) $(df -m / | awk 'END { print int($2 / 1024) + 1 }')
        awk '/^MemTotal/ { print int($2 / 1024) }' /proc/meminfo
        """;

    /** Runs a {@code stardust} command that must succeed, and returns its output. */
    @FunctionalInterface
    public interface Commands {
        /** The arguments are the words of {@code line}, followed by {@code more}. */
        String run(String line, String... more) throws IOException, InterruptedException;
    }

    /** The steps. One that names a device attaches it if it is detached, and the reverse. */
    public enum Step {
        GROW,
        SHRINK,
        VOLUME,
        DISK,
        NETWORK,
        GROW_DISK,
        SNAPSHOT,
        RESTORE,
        MIGRATE
    }

    /** What the guest must see. */
    private enum Fact {
        CPUS,
        MEMORY_MIB,
        VOLUME,
        DISK,
        DISK_EXISTS,
        NETWORK,
        ROOT_GIB
    }

    private final Commands commands;
    private final Random random;
    private final List<String> history = new ArrayList<>();
    private final Map<Fact, Integer> facts =
            new EnumMap<>(Map.of(Fact.CPUS, 1, Fact.MEMORY_MIB, 256, Fact.ROOT_GIB, 10));
    private final int kernelMib;
    private Map<Fact, Integer> savedFacts;
    private String snapshot;
    private int host = 1;

    /** The host of the volume, or 0 before it exists. */
    private int volumeHost;

    /** Starts a walk with a VM that was started with {@link #RUN}. */
    public HotplugWalk(Commands commands, long seed) throws IOException, InterruptedException {
        this.commands = commands;
        this.random = new Random(seed);
        history.add("seed " + seed);
        kernelMib = get(Fact.MEMORY_MIB)
                - Integer.parseInt(shell("echo running >/m/mark; " + VERIFY)
                        .lines()
                        .toList()
                        .get(1));
    }

    /** Takes every step once, in random order. */
    public void round() throws IOException, InterruptedException {
        List<Step> steps = new ArrayList<>(List.of(Step.values()));
        Collections.shuffle(steps, random);
        take(steps.toArray(Step[]::new));
    }

    public void take(Step... steps) throws IOException, InterruptedException {
        for (Step step : steps) {
            switch (step) {
                case GROW ->
                    resize(
                            Math.min(3, get(Fact.CPUS) + 1),
                            Math.max(256, get(Fact.MEMORY_MIB)) + 64 * (1 + random.nextInt(4)));
                case SHRINK ->
                    resize(
                            Math.max(1, get(Fact.CPUS) - 1),
                            Math.min(get(Fact.MEMORY_MIB), 192 + 64 * random.nextInt(3)));
                case VOLUME -> toggleVolume();
                case DISK -> toggleDisk();
                case NETWORK ->
                    run(toggle(Fact.NETWORK) ? "device add walker --network nat" : "device rm walker net-1");
                case GROW_DISK ->
                    run("update walker --disk-size " + facts.merge(Fact.ROOT_GIB, 1, Integer::sum) + "GiB");
                case SNAPSHOT -> snapshot();
                case RESTORE -> restore();
                case MIGRATE -> migrate();
            }
            verify();
        }
    }

    private void resize(int cpus, int memoryMib) throws IOException, InterruptedException {
        run("update walker --cpus " + cpus + " --memory " + memoryMib + "MiB");
        facts.putAll(Map.of(Fact.CPUS, cpus, Fact.MEMORY_MIB, memoryMib));
    }

    private void toggleVolume() throws IOException, InterruptedException {
        if (volumeHost != 0 && volumeHost != host) {
            migrate();
        }
        run(toggle(Fact.VOLUME) ? "device add walker --volume walked:/data:size=32MiB" : "device rm walker walked");
        if (volumeHost == 0) {
            volumeHost = host;
            shell("echo volume >/data/mark");
        }
    }

    private void toggleDisk() throws IOException, InterruptedException {
        if (!toggle(Fact.DISK)) {
            run("device rm walker disk-1");
        } else if (facts.put(Fact.DISK_EXISTS, 1) != null) {
            run("device add walker --disk disk-1");
        } else {
            run("device add walker --disk 16MiB");
            shell("echo disk >/dev/$(grep -lx disk-1 /sys/block/*/serial | cut -d/ -f4)");
        }
    }

    private void snapshot() throws IOException, InterruptedException {
        snapshot = run("snapshot create walker");
        savedFacts = new EnumMap<>(facts);
    }

    private void restore() throws IOException, InterruptedException {
        if (snapshot == null) {
            snapshot();
        }
        // A restore overwrites only a volume that the VM has attached.
        if (savedFacts.getOrDefault(Fact.VOLUME, 0) > get(Fact.VOLUME)) {
            toggleVolume();
        }
        shell("echo not-restored >/m/mark");
        run("snapshot restore walker " + snapshot);
        facts.clear();
        facts.putAll(savedFacts);
    }

    private void migrate() throws IOException, InterruptedException {
        host = 3 - host;
        run("migrate walker --to node-" + host);
        if (get(Fact.VOLUME) == 1) {
            volumeHost = host;
        }
    }

    private void verify() throws IOException, InterruptedException {
        String expected = get(Fact.CPUS) + " running " + (get(Fact.VOLUME) == 1 ? "volume " : "- ")
                + (get(Fact.DISK) == 1 ? "disk " : "- ") + (1 + get(Fact.NETWORK)) + " " + get(Fact.ROOT_GIB) + "\n"
                + (get(Fact.MEMORY_MIB) - kernelMib);
        String seen = shell("(" + VERIFY + ") 2>&1 || echo verification failed");
        ToolException.require(
                expected.equals(seen), "expected '" + expected + "', got '" + seen + "' after " + history);
    }

    private int get(Fact fact) {
        return facts.getOrDefault(fact, 0);
    }

    /** Returns whether the device is to be attached. */
    private boolean toggle(Fact device) {
        facts.put(device, 1 - get(device));
        return get(device) == 1;
    }

    private String run(String line) throws IOException, InterruptedException {
        history.add(line);
        return commands.run(line).strip();
    }

    private String shell(String script) throws IOException, InterruptedException {
        return commands.run("exec walker sh -c", script).strip();
    }
}
