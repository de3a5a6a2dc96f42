package dev.stardust.chaos.soak;

import static dev.stardust.chaos.ToolException.require;
import static dev.stardust.chaos.soak.KvmCluster.FIRST;
import static dev.stardust.chaos.soak.KvmCluster.LIMIT;
import static dev.stardust.chaos.soak.KvmCluster.SECOND;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.linux.Pty;
import dev.stardust.chaos.soak.KvmCluster.Layout;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * The steps of {@code soak kvm}. To add one, write a method and list it in {@link #ALL}. A step starts with no VMs, may
 * leave its VMs running, and must not depend on another step.
 */
final class KvmSteps {
    static final List<Step> ALL = List.of(
            new Step("readme", KvmSteps::readme),
            new Step("volume", KvmSteps::volume),
            new Step("port", KvmSteps::port),
            new Step("folder", KvmSteps::directory),
            new Step("restore", KvmSteps::restore),
            new Step("clone", KvmSteps::cloneVm),
            new Step("pack", KvmSteps::pack),
            new Step("balloon", KvmSteps::balloon),
            new Step("sleep", KvmSteps::sleep),
            new Step("application", ApplicationStep::run),
            // Steps that need the second node come last, so that the others run without it.
            new Step("migrate", KvmSteps::migrate),
            new Step("vcpus", KvmSteps::vcpus),
            new Step("persistent", KvmSteps::persistent),
            new Step("hotplug", KvmSteps::hotplug),
            new Step("density", KvmSteps::density),
            new Step("network", NetworkWalk::run, Layout.PAIR_WITH_TLS),
            new Step("postgres", PostgresStep::run, Layout.DATABASE),
            new Step("avx", SelfTestSteps::avx, Layout.AVX),
            new Step("fallback", SelfTestSteps::fallback, Layout.FAULTY_VMM));

    /** Creates a file that exists only in the guest's memory: a guest that still has it was resumed, not booted. */
    private static final String MARK_MEMORY = "echo resumed >/dev/mark";

    private static final String READ_MARK = "cat /dev/mark";
    private static final long MAX_CLOCK_ERROR_S = 2;
    private static final long AWAY_S = 8;
    private static final long MIN_FREED_KIB = 32 << 10;
    private static final long BALLOON_MIB = 128;
    private static final long PAGES_PER_MIB = 256;

    record Step(String name, Action action, Layout layout) {
        Step(String name, Action action) {
            this(name, action, Layout.GROWING);
        }
    }

    interface Action {
        void run(KvmCluster cluster) throws IOException, InterruptedException;
    }

    private KvmSteps() {}

    /** The README's section "A first VM". */
    private static void readme(KvmCluster cluster) throws IOException, InterruptedException {
        try (Pty terminal = cluster.runOnTerminal("-it busybox sh")) {
            terminal.expect("# ", LIMIT);
            terminal.send("echo $((6 * 7))th; exit\n");
            terminal.expect("42th", LIMIT);
            require(terminal.await(LIMIT) == 0, "the shell failed: " + terminal.shown());
        }
        cluster.run("-d --name web -p 8080:80 busybox httpd -f -h /var/www");
        Path readme = Installation.home().resolve("README.md").toAbsolutePath();
        cluster.cli("cp", readme.toString(), "web:/var/www/");
        require(
                cluster.fetch("http://127.0.0.1:8080/README.md").length() == Files.size(readme),
                "the guest did not serve the whole README");
        expect("web-1", cluster.cli("snapshot create web"));
        cluster.cli("clone web --name trial");
        requireConfinedOnKvm(cluster, "web");
        requireConfinedOnKvm(cluster, "trial");
        cluster.cli("rm --force web trial");
    }

    private static void volume(KvmCluster cluster) throws IOException, InterruptedException {
        cluster.run("--rm -v data:/data:size=64MiB busybox sh -c", "echo kept >/data/file");
        expect("kept", cluster.run("--rm -v data:/data:ro busybox cat /data/file"));
        cluster.cli("volume rm data");
    }

    /** The host's loopback and its other addresses take different paths to the guest. */
    private static void port(KvmCluster cluster) throws IOException, InterruptedException {
        cluster.run("-d --name server -p 8081:80 busybox httpd -f -h /var/www");
        cluster.exec("server", "echo served >/var/www/page");
        expect("served", cluster.fetch("http://127.0.0.1:8081/page"));
        expect("served", cluster.fetch("http://10.0.2.15:8081/page"));
    }

    private static void sleep(KvmCluster cluster) throws IOException, InterruptedException {
        cluster.run("-d --name sleeper -p 8082:80 busybox httpd -f -h /dev/shm");
        cluster.exec("sleeper", "echo awake >/dev/shm/page; " + MARK_MEMORY);
        for (String address : List.of("127.0.0.1", "10.0.2.15")) {
            cluster.cli("sleep sleeper");
            expect("sleeping", cluster.inspect("sleeper").path("state").asText());
            expect("awake", cluster.fetch("http://" + address + ":8082/page"));
        }
        String rules = cluster.lab().shell("nft list ruleset");
        require(
                Stream.of("ct count over", "limit rate over", "jhash").allMatch(rules::contains),
                "connection limits are missing: " + rules);
        requireClocksAfter(cluster, "sleeper", "pause", "unpause");
        requireClocksAfter(cluster, "sleeper", "sleep", "wake");
        cluster.cli("sleep sleeper");
        expect("resumed", cluster.exec("sleeper", READ_MARK));
        requireConfinedOnKvm(cluster, "sleeper");
    }

    private static void directory(KvmCluster cluster) throws IOException, InterruptedException {
        cluster.lab().shell("mkdir /lab/site && echo host >/lab/site/in");
        cluster.runInLab("-d --name sharing -v /lab/site:/site busybox sleep 100000");
        expect("host", cluster.exec("sharing", "cat /site/in && echo guest >/site/out"));
        expect("guest", cluster.lab().shell("cat /lab/site/out"));
        requireConfinedOnKvm(cluster, "sharing");
    }

    private static void restore(KvmCluster cluster) throws IOException, InterruptedException {
        startMarked(cluster, "undo");
        String snapshot = cluster.cli("snapshot create undo");
        cluster.exec("undo", "echo later >/root/file; rm /dev/mark; sync");
        cluster.cli("snapshot restore undo " + snapshot);
        requireResumed(cluster, "undo");
    }

    private static void cloneVm(KvmCluster cluster) throws IOException, InterruptedException {
        startMarked(cluster, "original");
        cluster.cli("clone original --name copy");
        requireResumed(cluster, "copy");
        expect("copy", cluster.exec("copy", "echo changed >/root/file; sync; hostname"));
        requireResumed(cluster, "original");
    }

    private static void pack(KvmCluster cluster) throws IOException, InterruptedException {
        startMarked(cluster, "packed");
        cluster.cliInLab("pack packed -o packed.smolmachine");
        cluster.cli("rm --force packed");
        cluster.cliInLab("run --name unpacked packed.smolmachine");
        requireResumed(cluster, "unpacked");
    }

    private static void migrate(KvmCluster cluster) throws IOException, InterruptedException {
        cluster.addSecondNode();
        startMarked(cluster, "mover");
        for (String host : List.of(SECOND, FIRST)) {
            cluster.cli("migrate mover --to " + host);
            expect(host, cluster.inspect("mover").path("host").asText());
            requireResumed(cluster, "mover");
        }
    }

    /** The state of 32 vCPUs needs several chunks. Linux would take too long to start them on the lab's one CPU. */
    private static void vcpus(KvmCluster cluster) throws IOException, InterruptedException {
        cluster.cli(
                "run --name wide --host " + FIRST + " --cpus 32 --memory 32MiB --args",
                "ws_mib=1 rate_mibs=0 hb_ms=500");
        awaitHeartbeats(cluster, "wide");
        cluster.cli("pack wide -o wide.smolmachine");
        cluster.cli("rm --force wide");
        cluster.cli("run --name copy --host " + FIRST + " wide.smolmachine");
        require(awaitHeartbeats(cluster, "copy") > 1, "the guest of the bundle has booted");
        cluster.cli("sleep copy");
        cluster.addSecondNode();
        for (String command : List.of("wake copy", "migrate copy --to " + SECOND)) {
            cluster.cli(command);
            require(awaitHeartbeats(cluster, "copy") > 1, "the guest has booted after '" + command + "'");
        }
        expect(SECOND, cluster.inspect("copy").path("host").asText());
        expect("32", cluster.inspect("copy").findPath("cpus").asText());
        requireConfinedOnKvm(cluster, "copy");
    }

    /** Waits for new heartbeats of the test guest, and returns the lowest number in its log. A boot restarts the numbers. */
    private static long awaitHeartbeats(KvmCluster cluster, String vm) throws IOException, InterruptedException {
        int before = heartbeats(cluster, vm).size();
        cluster.await(vm + " runs", () -> heartbeats(cluster, vm).size() > before + 1);
        List<GuestLog.Heartbeat> all = heartbeats(cluster, vm);
        require(all.stream().allMatch(beat -> beat.errors() == 0), "the guest reports errors: " + all);
        return all.stream().mapToLong(GuestLog.Heartbeat::n).min().orElseThrow();
    }

    private static List<GuestLog.Heartbeat> heartbeats(KvmCluster cluster, String vm)
            throws IOException, InterruptedException {
        return GuestLog.read(Files.writeString(cluster.lab().shared().resolve("guest.log"), cluster.cli("logs " + vm)))
                .heartbeats();
    }

    private static void hotplug(KvmCluster cluster) throws IOException, InterruptedException {
        cluster.run(HotplugWalk.RUN);
        HotplugWalk walk = new HotplugWalk(
                (line, more) -> {
                    if (line.startsWith("migrate")) {
                        cluster.addSecondNode();
                    }
                    return cluster.cli(line, more);
                },
                1);
        walk.take(HotplugWalk.Step.GROW, HotplugWalk.Step.DISK, HotplugWalk.Step.NETWORK);
        walk.round();
        requireConfinedOnKvm(cluster, "walker");
        cluster.exec("walker", "dd if=/dev/zero of=/root/cached bs=1M count=32; sync");
        JsonNode collection = new ObjectMapper()
                .readTree(cluster.cli("gc collect -o json walker"))
                .path("collection");
        require(collection.path("reclaimedBytes").asLong() > 0, "the collection reclaimed nothing: " + collection);
    }

    private static void density(KvmCluster cluster) throws IOException, InterruptedException {
        DensityWalk walk = new DensityWalk((line, more) -> {
            if (line.startsWith("migrate")) {
                cluster.addSecondNode();
            }
            return line.startsWith("run ")
                    ? cluster.run(line.substring("run ".length()), more)
                    : cluster.cli(line, more);
        });
        walk.take(DensityWalk.Step.values());
        requireConfinedOnKvm(cluster, DensityWalk.NAME);
    }

    /** Each change is made after a save, so only the dirty log can carry it further. */
    private static void persistent(KvmCluster cluster) throws IOException, InterruptedException {
        String append = "cd /run/persistent; printf %s >>file; cat file";
        cluster.run("-d --name warm --host " + FIRST
                + " --persistent-memory 8MiB,max=32MiB,saveEvery=1h busybox sleep 100000");
        cluster.exec("warm", MARK_MEMORY + "; stardust-memory save; " + append.formatted("a"));
        requireConfinedOnKvm(cluster, "warm");
        long worker = cluster.inspect("warm").path("workerPid").asLong();
        cluster.cli("exec -d warm sh -c", "sleep 2; reboot");
        cluster.await("the guest has rebooted", () -> {
            JsonNode vm = cluster.inspect("warm");
            return vm.path("ready").asBoolean() && vm.path("workerPid").asLong() != worker;
        });
        expect(
                "ab",
                cluster.exec(
                        "warm",
                        "set -e; test ! -e /dev/mark; stardust-memory status | grep -q ^clean; "
                                + append.formatted("b")));
        cluster.cli("memory checkpoint warm");
        cluster.exec("warm", append.formatted("c"));
        cluster.cli("clone warm --name twin --host " + FIRST);
        expect("abcx", cluster.exec("twin", append.formatted("x")));
        cluster.cli("rm --force twin");

        cluster.addSecondNode();
        cluster.cli("migrate warm --to " + SECOND);
        expect(
                "abcd",
                cluster.exec("warm", append.formatted("d") + "; stardust-memory save >/dev/null; echo unsaved >file"));
        cluster.lab()
                .shell("kill -9 " + cluster.inspect("warm").path("workerPid").asLong());
        cluster.await(
                "the VM has failed",
                () -> cluster.inspect("warm").path("state").asText().equals("failed"));
        cluster.cli("start warm");
        expect("abcde", cluster.exec("warm", append.formatted("e")));
        cluster.cli("memory rollback warm");
        expect("abf", cluster.exec("warm", append.formatted("f")));
    }

    /** A clone's memory is a private mapping of a file, like that of a cached boot or a restored VM. */
    private static void balloon(KvmCluster cluster) throws IOException, InterruptedException {
        cluster.run("-d --name model --host " + FIRST + " --balloon --tmpfs /m:size=100m busybox sleep 100000");
        cluster.exec("model", "true");
        cluster.cli("clone model --name inflated --host " + FIRST);
        cluster.exec("inflated", "dd if=/dev/zero of=/m/file bs=1M count=64");
        long worker = cluster.inspect("inflated").path("workerPid").asLong();
        long full = anonymousKib(cluster, worker);
        cluster.exec("inflated", "rm /m/file");
        cluster.cli("balloon inflated " + BALLOON_MIB + "MiB");
        // Free page reporting alone returns memory too, so the host's figure does not prove that the balloon grew.
        cluster.await("the balloon is inflated", () -> balloonMib(cluster, "inflated") >= BALLOON_MIB);
        cluster.await("the host has the memory back", () -> anonymousKib(cluster, worker) < full - MIN_FREED_KIB);
        expect("alive", cluster.exec("inflated", "echo alive"));
    }

    private static long balloonMib(KvmCluster cluster, String vm) throws IOException, InterruptedException {
        return Long.parseLong(cluster.exec(vm, "awk '/^balloon_inflate / { print $2 }' /proc/vmstat")) / PAGES_PER_MIB;
    }

    private static long anonymousKib(KvmCluster cluster, long pid) throws IOException {
        return Long.parseLong(cluster.lab()
                .shell("/lab/busybox awk '/^RssAnon:/ { print $2 }' /proc/" + pid + "/status")
                .strip());
    }

    /** Starts a VM with a mark in its memory and one on its disk. */
    private static void startMarked(KvmCluster cluster, String vm) throws IOException, InterruptedException {
        cluster.run("-d --name " + vm + " --host " + FIRST + " busybox sleep 100000");
        cluster.exec(vm, MARK_MEMORY + "; echo saved >/root/file; sync");
    }

    /** The VM continues from {@link #startMarked}, with the right time. */
    private static void requireResumed(KvmCluster cluster, String vm) throws IOException, InterruptedException {
        expect("resumed\nsaved", cluster.exec(vm, READ_MARK + "; echo 3 >/proc/sys/vm/drop_caches; cat /root/file"));
        expect("kvm-clock", cluster.exec(vm, "cat /sys/devices/system/clocksource/*/current_clocksource"));
        requireWallClock(cluster, vm);
        requireConfinedOnKvm(cluster, vm);
    }

    /** The guest's boot time is its wall clock minus its uptime, so it moves by the time that the uptime omits. */
    private static void requireClocksAfter(KvmCluster cluster, String vm, String suspend, String resume)
            throws IOException, InterruptedException {
        String bootTime = "sed -n 's/^btime //p' /proc/stat";
        long before = Long.parseLong(cluster.exec(vm, bootTime));
        cluster.cli(suspend + " " + vm);
        cluster.lab().shell("sleep " + AWAY_S);
        cluster.cli(resume + " " + vm);
        long omitted = Long.parseLong(cluster.exec(vm, bootTime)) - before;
        require(omitted >= AWAY_S / 2, "the uptime of " + vm + " omits only " + omitted + " s of its " + suspend);
        requireWallClock(cluster, vm);
    }

    private static void requireWallClock(KvmCluster cluster, String vm) throws IOException, InterruptedException {
        long before = Long.parseLong(cluster.lab().shell("date +%s").strip());
        long guest = Long.parseLong(cluster.exec(vm, "date +%s"));
        long after = Long.parseLong(cluster.lab().shell("date +%s").strip());
        require(
                guest >= before - MAX_CLOCK_ERROR_S && guest <= after + MAX_CLOCK_ERROR_S,
                "the clock of " + vm + " shows " + guest + ", its host's between " + before + " and " + after);
    }

    static void requireConfinedOnKvm(KvmCluster cluster, String vm) throws IOException, InterruptedException {
        JsonNode inspected = cluster.inspect(vm);
        expect("kvm", inspected.path("hypervisor").asText());
        String status =
                cluster.lab().shell("cat /proc/" + inspected.path("workerPid").asLong() + "/status");
        for (String line : List.of("NoNewPrivs:\t1", "Seccomp:\t2", "CapEff:\t0000000000000000")) {
            require(status.contains(line), "the worker of " + vm + " is not confined: its status lacks " + line);
        }
    }

    private static void expect(String expected, String actual) {
        require(expected.equals(actual.strip()), "expected '" + expected + "', got '" + actual.strip() + "'");
    }
}
