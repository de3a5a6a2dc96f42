package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.PairModel.Command;
import dev.stardust.chaos.PairModel.Outcome;
import dev.stardust.chaos.PairModel.Phase;
import dev.stardust.chaos.PairModel.State;
import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.GuestLog.Heartbeat;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.FutureTask;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/**
 * Sends random pairs of commands to one VM at the same time, and compares each outcome with {@link PairModel}. The seed
 * determines the commands, their initial states and their offsets, but not which command wins a race.
 */
@Tag("soak")
class OperationPairsTest {
    private static final String VM = "pair";
    private static final String FIRST_SNAPSHOT = "first";
    private static final int HEARTBEAT_MS = 50;

    /** Commands that involve the scheduler as well as a host have more ways to race, so they are chosen more often. */
    private static final List<Command> COMMANDS = Stream.concat(
                    Stream.of(Command.values()),
                    Stream.of(Command.MIGRATE, Command.MIGRATE, Command.MIGRATE, Command.RESTORE, Command.REMOVE))
            .toList();

    private static final int[] MAX_OFFSETS_MS = {1, 50, 300, 1000};
    private static final Phase[] INITIAL = {
        Phase.RUNNING, Phase.RUNNING, Phase.RUNNING, Phase.PAUSED, Phase.SLEEPING, Phase.STOPPED
    };

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    Path directory;

    private TestCluster cluster;
    private Operator user;

    /** The guest's last heartbeats before and after {@link #FIRST_SNAPSHOT} was taken. */
    private long savedFrom;

    private long savedUntil;
    private boolean deduplicated;

    /** @param nodes the index of the node that receives each command */
    private record Pair(int number, Phase from, Command first, Command second, int offsetMs, List<Integer> nodes) {}

    @AfterEach
    void stopCluster() {
        if (cluster != null) {
            cluster.close();
        }
    }

    @Test
    @Timeout(300)
    void fewPairsEndAsTheModelAllows() throws Exception {
        // This seed overlaps two snapshots, restore and pause, wake and migrate, and sleep and kill.
        run(51829, randomPairs(51829, 4), 4);
    }

    @Test
    @Timeout(1500)
    void manyPairsEndAsTheModelAllows() throws Exception {
        long seed = Long.getLong("stardust.pairs.seed", System.nanoTime());
        run(seed, randomPairs(seed, Integer.getInteger("stardust.pairs", 150)), 20);
        assertTrue(deduplicated, "deduplication must have run between the commands");
    }

    @Test
    @Timeout(600)
    void vmThatIsWokenAsItsMigrationBeginsStaysAwake() throws Exception {
        List<Pair> pairs = new ArrayList<>();
        for (int offsetMs = 0; offsetMs <= 50; offsetMs += 10) {
            for (Command waking : List.of(Command.START, Command.WAKE)) {
                pairs.add(new Pair(pairs.size() + 1, Phase.SLEEPING, Command.MIGRATE, waking, offsetMs, List.of(0, 1)));
            }
        }
        run(1, pairs, Integer.MAX_VALUE);
    }

    @Test
    @Timeout(600)
    void vmThatIsStartedAsItsMoveBeginsDoesNotFail() throws Exception {
        List<Pair> pairs = new ArrayList<>();
        for (int offsetMs = 0; offsetMs <= 50; offsetMs += 10) {
            for (Command starting : List.of(Command.START, Command.RESTART)) {
                pairs.add(
                        new Pair(pairs.size() + 1, Phase.STOPPED, starting, Command.MIGRATE, offsetMs, List.of(0, 0)));
                pairs.add(
                        new Pair(pairs.size() + 1, Phase.STOPPED, Command.MIGRATE, starting, offsetMs, List.of(0, 0)));
            }
        }
        run(1, pairs, Integer.MAX_VALUE);
    }

    private static List<Pair> randomPairs(long seed, int count) {
        System.out.println("-Dstardust.pairs.seed=" + seed);
        Random random = new Random(seed);
        return IntStream.rangeClosed(1, count)
                .mapToObj(number -> new Pair(
                        number,
                        INITIAL[random.nextInt(INITIAL.length)],
                        COMMANDS.get(random.nextInt(COMMANDS.size())),
                        COMMANDS.get(random.nextInt(COMMANDS.size())),
                        random.nextInt(MAX_OFFSETS_MS[random.nextInt(MAX_OFFSETS_MS.length)]),
                        List.of(random.nextInt(2), random.nextInt(2))))
                .toList();
    }

    private void run(long seed, List<Pair> pairs, int pairsPerRestart) throws Exception {
        cluster = TestCluster.start(directory, 2, seed);
        user = new Operator(cluster.nodes(), cluster.members().get(0));
        user.out("cluster set dedup-after 1");
        create();
        savedFrom = lastHeartbeat();
        user.out("snapshot create " + VM + " --name " + FIRST_SNAPSHOT);
        savedUntil = assertGuestRuns();

        List<String> violations = new ArrayList<>();
        for (Pair pair : pairs) {
            try {
                enter(pair.from());
                if (pair.number() % pairsPerRestart == 0) {
                    restartNode();
                }
                check(pair, violations);
            } catch (AssertionError | RuntimeException e) {
                throw new AssertionError("seed " + seed + ", " + pair + ", in " + directory + ": " + e + violations, e);
            }
        }
        user.out("rm --force " + VM);
        assertNothingIsLeft();
        assertEquals(List.of(), violations, "seed " + seed + ", in " + directory);
    }

    private void create() throws Exception {
        Cli.of(cluster.nodes(), user.at())
                .run(
                        "run",
                        "--name=" + VM,
                        "--memory=" + PairModel.FIRST_MIB + "MiB",
                        "--image=" + TestCluster.IMAGE,
                        "--args=disk_read=0 disk_kibs=1024 hb_ms=" + HEARTBEAT_MS)
                .ok();
        assertGuestRuns();
    }

    /** Also shows that the previous pair blocks no command. The guest runs first, so that its log is up to date. */
    private void enter(Phase wanted) throws Exception {
        Phase now = phase();
        switch (now) {
            case GONE -> create();
            case PAUSED -> user.out("unpause " + VM);
            case SLEEPING -> user.out("wake " + VM);
            case STOPPED -> user.out("start " + VM);
            case RUNNING -> {}
        }
        assertGuestRuns();
        switch (wanted) {
            case PAUSED -> user.out("pause " + VM);
            case SLEEPING -> user.out("sleep " + VM);
            case STOPPED -> user.out("stop " + VM);
            default -> {}
        }
        assertEquals(wanted, phase());
    }

    private void restartNode() throws IOException {
        Member host = host();
        String state = user.of(VM, "state");
        System.out.println("restarting " + host.name() + " while the VM is " + state);
        LocalCluster.killNode(host);
        cluster.nodes().start(host);
        cluster.nodes().awaitState(host, "member", Operator.LIMIT_MS);
        for (Member member : cluster.members()) {
            Operator there = user.at(member.name());
            eventually(member.name() + " reports the VM and both hosts", () -> {
                return there.get("/nodes").findValuesAsText("state").equals(List.of("alive", "alive"))
                        && there.of(VM, "state").equals(state);
            });
        }
    }

    /** Adds an outcome that the model forbids to the violations, so that one run reports all of them. */
    private void check(Pair pair, List<String> violations) throws Exception {
        Member source = host();
        int memoryMib = Integer.parseInt(user.of(VM, "memoryMib"));
        int wantedMib = memoryMib == PairModel.FIRST_MIB ? 48 : PairModel.FIRST_MIB;
        int earlierBeats = heartbeats().size();
        deduplicated |=
                list(source.vmDirectory(VM)).anyMatch(file -> file.toString().endsWith(".active"));
        List<Command> commands = List.of(pair.first(), pair.second());
        List<FutureTask<Cli.Answer>> running = new ArrayList<>();
        long startNs = System.nanoTime();
        for (int i = 0; i < 2; i++) {
            Operator at = user.at(cluster.members().get(pair.nodes().get(i)).name());
            String line = line(commands.get(i), snapshot(pair, i), source, wantedMib);
            Thread.sleep(i * (long) pair.offsetMs());
            running.add(new FutureTask<>(() -> at.type(line)));
            new Thread(running.get(i), "pair-" + i).start();
        }
        List<Cli.Answer> answers = List.of(running.get(0).get(), running.get(1).get());
        String report = pair + " took " + (System.nanoTime() - startNs) / 1_000_000 + " ms: "
                + answers.stream()
                        .map(answer -> answer.code() + " " + answer.err().strip())
                        .toList();
        System.out.println(report);

        List<State> states = observe(source, earlierBeats);
        Set<Outcome> allowed = PairModel.outcomes(
                new State(pair.from(), memoryMib, false, false), pair.first(), pair.second(), wantedMib);
        if (allowed.stream()
                .noneMatch(outcome -> outcome.first().matches(answers.get(0))
                        && outcome.second().matches(answers.get(1))
                        && states.contains(outcome.state()))) {
            violations.add("\n" + report + " left " + states + ", but the model allows " + allowed);
            System.out.println("VIOLATION: left " + states + ", but the model allows " + allowed);
        }
        for (int i = 0; i < 2; i++) {
            boolean saves = commands.get(i) == Command.SNAPSHOT || commands.get(i) == Command.DISK_SNAPSHOT;
            if (saves) {
                checkSnapshot(snapshot(pair, i), answers.get(i).code() == 0);
            }
        }
    }

    private static String snapshot(Pair pair, int index) {
        return "s" + pair.number() + "-" + index;
    }

    private String line(Command command, String snapshot, Member source, int wantedMib) {
        return switch (command) {
            case SNAPSHOT -> "snapshot create " + VM + " --type full --name " + snapshot;
            case DISK_SNAPSHOT -> "snapshot create " + VM + " --type disk --name " + snapshot;
            case RESTORE -> "snapshot restore --forget " + VM + " " + FIRST_SNAPSHOT;
            case UPDATE -> "update " + VM + " --memory " + wantedMib + "MiB";
            case MIGRATE -> "migrate " + VM + " --to " + (source.name().equals("node-1") ? "node-2" : "node-1");
            case REMOVE -> "rm --force " + VM;
            default -> command.name().toLowerCase(Locale.ROOT) + " " + VM;
        };
    }

    /** Checks the reported state against the guest and the hosts. Returns the states that fit the evidence. */
    private List<State> observe(Member source, int earlierBeats) throws Exception {
        // A stop may return before the start that it has cancelled gives up.
        awaitNone("operations in progress", () -> user.get("/vms").findValues("operation").stream()
                .filter(operation -> !operation.isNull()));
        if (phase() == Phase.GONE) {
            assertNothingIsLeft();
            return List.of(State.GONE);
        }
        JsonNode vm = user.type("inspect -o json " + VM).json();
        assertFalse(vm.hasNonNull("operation"), vm::toString);
        Phase phase = phase();
        Member host = host();
        awaitNone("remains on the other host", () -> cluster.members().stream()
                .filter(member -> !member.equals(host))
                .flatMap(OperationPairsTest::remains));
        boolean hasMachine = phase == Phase.RUNNING || phase == Phase.PAUSED;
        if (!hasMachine) {
            awaitNone("processes", () -> processes(host));
        } else if (vm.path("hypervisor").asText().startsWith("qemu")) {
            eventually(
                    "the VM has exactly one QEMU process", () -> processes(host).count() == 1);
        }
        Path sleepImage = DataLayout.records(host.data()).resolve(VM).resolve("sleep");
        if (phase == Phase.SLEEPING) {
            assertTrue(Files.exists(sleepImage), "a sleeping VM has a sleep image");
        } else {
            awaitNone("sleep image", () -> Stream.of(sleepImage).filter(Files::exists));
        }

        List<Boolean> rewound = List.of(false);
        if (phase == Phase.RUNNING) {
            assertGuestRuns();
            rewound = wasRewound(earlierBeats);
        } else {
            assertGuestDoesNotRun();
        }
        return rewound.stream()
                .map(one -> new State(phase, vm.path("memoryMib").asInt(), !host.equals(source), one))
                .toList();
    }

    /** A boot or a restore breaks the sequence of heartbeats, unless the guest was just where the snapshot resumes. */
    private List<Boolean> wasRewound(int earlierBeats) {
        List<Heartbeat> all = heartbeats();
        assertTrue(all.size() >= earlierBeats, "the VM has lost its log");
        List<Heartbeat> beats = all.subList(earlierBeats - 1, all.size());
        if (IntStream.range(1, beats.size())
                .anyMatch(i -> beats.get(i).n() != beats.get(i - 1).n() + 1)) {
            return List.of(true);
        }
        return beats.stream().anyMatch(beat -> beat.n() >= savedFrom && beat.n() <= savedUntil)
                ? List.of(false, true)
                : List.of(false);
    }

    private void checkSnapshot(String name, boolean reported) throws Exception {
        assertEquals(reported, user.get("/snapshots").findValuesAsText("name").contains(name), "snapshot " + name);
        if (reported) {
            if (phase() == Phase.GONE) {
                create();
            }
            user.out("snapshot restore --forget " + VM + " " + name);
            assertGuestRuns();
        }
    }

    private Phase phase() {
        for (JsonNode vm : user.get("/vms")) {
            String state = vm.path("state").asText();
            return Stream.of(Phase.values())
                    .filter(phase -> phase != Phase.GONE && phase.name().equalsIgnoreCase(state))
                    .findFirst()
                    .orElseThrow(() -> new AssertionError("unexpected state: " + vm));
        }
        return Phase.GONE;
    }

    private Member host() {
        return cluster.nodes().member(user.of(VM, "host"));
    }

    private List<Heartbeat> heartbeats() {
        return GuestLog.read(host().serialLog(VM)).heartbeats();
    }

    private long lastHeartbeat() {
        List<Heartbeat> all = heartbeats();
        return all.get(all.size() - 1).n();
    }

    /** Waits for new heartbeats, and returns the number of the last one. The guest must find its data intact. */
    private long assertGuestRuns() {
        Path log = host().serialLog(VM);
        int before = GuestLog.read(log).heartbeats().size();
        eventually(
                "the guest sends heartbeats",
                () -> GuestLog.read(log).heartbeats().size() > before + 2);
        GuestLog guest = GuestLog.read(log);
        assertEquals(
                0, guest.last().orElseThrow().errors(), () -> guest.complaints().toString());
        return guest.last().orElseThrow().n();
    }

    /** The worker may still be writing earlier output, but a running guest leaves no silence this long. */
    private void assertGuestDoesNotRun() throws InterruptedException {
        for (int attempt = 1; ; attempt++) {
            int before = heartbeats().size();
            Thread.sleep(6 * HEARTBEAT_MS);
            if (heartbeats().size() == before) {
                return;
            }
            assertTrue(attempt < 3, "the guest still sends heartbeats");
        }
    }

    private void assertNothingIsLeft() {
        assertEquals(Phase.GONE, phase());
        awaitNone("remains of the VM", () -> cluster.members().stream().flatMap(OperationPairsTest::remains));
    }

    private static void awaitNone(String what, Supplier<Stream<?>> found) {
        eventually(() -> assertEquals(List.of(), found.get().toList(), what));
    }

    /** Returns the files and processes that a host may have only while the VM is there. */
    private static Stream<?> remains(Member host) {
        Path data = host.data();
        Stream<Path> inWorkers = list(DataLayout.workers(data))
                .flatMap(OperationPairsTest::list)
                .filter(file -> file.getFileName().toString().endsWith("-" + VM));
        return Stream.of(
                        list(DataLayout.vms(data)),
                        list(DataLayout.records(data)),
                        list(DataLayout.temporary(data)),
                        inWorkers,
                        processes(host))
                .flatMap(found -> found);
    }

    private static Stream<Path> list(Path directory) {
        if (!Files.isDirectory(directory)) {
            return Stream.empty();
        }
        try (Stream<Path> files = Files.list(directory)) {
            return files.toList().stream();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** QEMU works in the VM's directory. Its link there ends in " (deleted)" if it has outlived the directory. */
    private static Stream<Long> processes(Member host) {
        return ProcessHandle.allProcesses().map(ProcessHandle::pid).filter(pid -> {
            try {
                return Files.readSymbolicLink(Path.of("/proc/" + pid + "/cwd"))
                        .toString()
                        .startsWith(host.vmDirectory(VM).toString());
            } catch (IOException e) {
                return false; // The process has just exited, or belongs to another user.
            }
        });
    }
}
