package dev.stardust.ops.cli.demo;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.GuestLog.Heartbeat;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.ops.tools.build.DebianImage;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * Runs {@code stardust demo}. It first migrates a Linux VM on QEMU while the VM serves requests. It then deploys six
 * test guests on three local nodes, migrates one, kills a node process and a whole host, and verifies each claim with
 * {@link Checker}. All steps use the public HTTP API.
 */
final class Demo {
    private static final int NODES = 3;
    private static final int STEPS = LinuxPart.STEPS + 9;
    private static final int START_TIMEOUT_MS = 120_000;
    private static final int GUEST_TIMEOUT_MS = 180_000;
    private static final int LEASE_TIMEOUT_MS = 60_000;
    private static final DebianImage IMAGE = new DebianImage(DebianImage.USUAL_SUITE, List.of(), 288L << 20);
    private static final int EMULATED_MIB = 32;
    private static final String DEPLOYMENT = "examples/demo.yaml";
    private static final int EXIT_FAILED = 1;
    private static final int LOG_TAIL = 2;
    private static final int LOG_LOOKS = 8;
    private static final int LOG_POLL_MS = 250;

    private final PrintStream out = System.out;
    private final Steps steps = new Steps(out, STEPS, LinuxPart.STEPS + 1);
    private final int portBase;
    private final boolean keep;
    private final int moves;
    private final Path directory;
    private LinuxPart linux;
    private LocalCluster cluster;
    private Map<String, Long> segmentBytesAtImport = Map.of();

    /**
     * Prepares the demo.
     *
     * @param portBase the first port
     * @param directory the directory for all files, or null for a new temporary directory
     * @param keep whether to leave the cluster running at the end
     * @param moves how many times the Linux VM is migrated
     */
    public Demo(int portBase, Path directory, boolean keep, int moves) throws IOException {
        this.moves = moves;
        this.portBase = portBase;
        this.keep = keep;
        this.directory = directory == null
                ? Files.createTempDirectory("stardust-demo-")
                : Files.createDirectories(directory).toRealPath();
    }

    /** Runs the demo. Returns 0 if every claim holds. */
    public int run() throws IOException, InterruptedException {
        ShutdownHook cleaner = ShutdownHook.add("demo-clean-up", this::cleanUp);
        boolean ok = false;
        try {
            out.println("Stardust demo. All files are in " + directory);
            List<Claim> claims = new ArrayList<>(showLinux());
            cluster = new LocalCluster(directory);
            Expectation expected = show();
            expected.write(directory.resolve("expect.json"));
            steps.begin("Verifying every claim against processes, threads, serial output and digests");
            claims.addAll(new Checker(expected, cluster.client(cluster.member(expected.restarted()))).check());
            ok = judge(claims);
        } finally {
            if (keep && cluster != null) {
                cleaner.remove();
                printKeptCluster();
            }
        }
        return ok ? 0 : EXIT_FAILED;
    }

    private List<Claim> showLinux() throws IOException, InterruptedException {
        Optional<String> impossible = LinuxPart.impossible();
        if (impossible.isPresent()) {
            out.println("Skipping the Linux VMs: " + impossible.get());
            return List.of();
        }
        linux = new LinuxPart(directory.resolve("linux"));
        return linux.run(portBase, 1, STEPS, moves).claims();
    }

    private Expectation show() throws IOException, InterruptedException {
        steps.begin("Starting three nodes: one cluster with three Raft voters and two replicas of each chunk");
        for (int n = 1; n <= NODES; n++) {
            cluster.add(n, portBase);
        }
        cluster.formWithTls(START_TIMEOUT_MS);
        ApiClient api = cluster.client(cluster.members().get(0));
        for (JsonNode host : api.get("/nodes")) {
            steps.print(host.path("name").asText() + "  " + host.path("state").asText() + "  "
                    + host.path("role").asText() + "  " + host.path("address").asText());
        }

        steps.begin("Building a Debian root filesystem, 288 MiB of ext4"
                + (Files.exists(IMAGE.cached()) ? " (cached)" : " (mmdebstrap, cached for the next time)"));
        Path image = api.get("/node").at("/hypervisors/kvm/usable").asBoolean() ? IMAGE.make() : sampleOf(IMAGE.make());

        steps.begin("Importing it into the chunk store: chunked, deduplicated, compressed and distributed over"
                + " the hosts");
        JsonNode imported = Jobs.await(
                api, api.post("/images", Map.of("name", "debian", "path", image.toString())), "import", state -> {});
        steps.print(String.format(
                Locale.ROOT,
                "%s in %d chunks, %s stored, sha256 %s",
                Sizes.format(imported.path("sizeBytes").asLong()),
                imported.path("chunks").asLong(),
                Sizes.format(imported.path("storedBytes").asLong()),
                imported.path("sha256").asText()));
        segmentBytesAtImport = Checker.segmentBytes(dataDirectories());

        steps.begin("Deploying " + DEPLOYMENT + ": six VMs with the small, self-checking test guest");
        String yaml = Files.readString(Installation.home().resolve(DEPLOYMENT));
        Jobs.await(
                api,
                api.postText(
                        "/deployments", yaml, Map.of("Content-Type", "application/yaml", "X-File-Name", DEPLOYMENT)),
                "deploy",
                state -> {});
        Map<String, String> placed = placements(api);
        steps.print("waiting until every guest has read its whole disk and started its workload");
        placed.forEach((vm, host) -> LocalCluster.await(
                vm + " is running and has checked its disk",
                GUEST_TIMEOUT_MS,
                () -> log(host, vm).last().map(h -> h.diskChecked() > 0).orElse(false)));
        printPs(api);
        steps.print("hypervisor used for these VMs and the figures below: "
                + String.join(
                        ", ",
                        vms(api).values().stream()
                                .map(vm -> vm.path("hypervisor").asText())
                                .collect(Collectors.toCollection(TreeSet::new))));

        String moved = placed.keySet().iterator().next();
        steps.begin("Following " + moved + " for two seconds, as 'stardust logs -f' does");
        followLog(api, moved);

        String from = placed.get(moved);
        String to = cluster.members().stream()
                .map(Member::name)
                .filter(n -> !n.equals(from))
                .findFirst()
                .orElseThrow();
        steps.begin("Migrating " + moved + " from " + from + " to " + to + " while it runs");
        Heartbeat before = log(from, moved).last().orElseThrow();
        migrate(api, moved, to);
        LocalCluster.await(
                moved + " sends heartbeats on " + to,
                GUEST_TIMEOUT_MS,
                () -> log(to, moved).last().map(h -> h.n() >= before.n() + 2).orElse(false));
        long gapUs = log(to, moved).heartbeats().stream()
                .filter(h -> h.n() >= before.n())
                .mapToLong(Heartbeat::gapUs)
                .max()
                .orElse(0);
        steps.print(String.format(Locale.ROOT, "downtime as the guest saw it: %.1f ms", gapUs / 1000.0));

        Map<String, String> now = placements(api);
        String restarted = to;
        steps.begin("kill -9 of the node process of " + restarted
                + ": its guests keep running, and the restarted node reattaches to them");
        Member victim = cluster.member(restarted);
        ApiClient other = cluster.client(cluster.member(from));
        LocalCluster.killNode(victim);
        Map<String, Long> atKill = heartbeatsOn(now, restarted);
        Thread.sleep(3_000);
        Map<String, Long> atReturn = heartbeatsOn(now, restarted);
        cluster.start(victim);
        cluster.awaitState(victim, "member", START_TIMEOUT_MS);
        LocalCluster.await(
                "the VMs of " + restarted + " are shown as running again",
                START_TIMEOUT_MS,
                () -> vms(other).entrySet().stream()
                        .filter(e -> restarted.equals(now.get(e.getKey())))
                        .allMatch(e -> e.getValue().path("state").asText().equals("running")));
        printPs(other);

        String dead = cluster.members().stream()
                .map(Member::name)
                .filter(n -> !n.equals(from) && !n.equals(restarted))
                .findFirst()
                .orElseThrow();
        steps.begin("kill -9 of the whole host " + dead + " (node process and workers)");
        LocalCluster.killHost(cluster.member(dead));
        LocalCluster.await(
                "the VMs of " + dead + " are shown as lost", LEASE_TIMEOUT_MS, () -> vms(other).entrySet().stream()
                        .filter(e -> dead.equals(now.get(e.getKey())))
                        .allMatch(e -> e.getValue().path("state").asText().equals("lost")));
        printPs(other);
        steps.end();
        return expectation(image, now, moved, from, before, restarted, atKill, atReturn, dead);
    }

    private Expectation expectation(
            Path image,
            Map<String, String> placed,
            String moved,
            String from,
            Heartbeat before,
            String restarted,
            Map<String, Long> atKill,
            Map<String, Long> atReturn,
            String dead) {
        Map<String, String> running = new TreeMap<>(placed);
        Map<String, String> lost = new TreeMap<>(placed);
        running.values().removeIf(dead::equals);
        lost.values().removeIf(h -> !h.equals(dead));
        return new Expectation(
                image.toString(),
                dataDirectories(),
                segmentBytesAtImport,
                running,
                lost,
                dead,
                restarted,
                moved,
                from,
                before.n(),
                before.diskChecked(),
                atKill,
                atReturn);
    }

    private Map<String, String> dataDirectories() {
        Map<String, String> nodes = new TreeMap<>();
        cluster.members().forEach(m -> nodes.put(m.name(), m.data().toString()));
        return nodes;
    }

    private boolean judge(List<Claim> claims) {
        out.println();
        claims.forEach(c -> out.printf("%-6s  %s  (%s)%n", c.ok() ? "ok" : "FAILED", c.text(), c.detail()));
        long failed = claims.stream().filter(c -> !c.ok()).count();
        out.printf("%n%d claims hold, %d failed%n", claims.size() - failed, failed);
        return failed == 0;
    }

    private void migrate(ApiClient api, String vm, String to) {
        int[] shown = {0};
        JsonNode result = Jobs.await(api, api.post("/vms/" + vm + "/migrate", Map.of("to", to)), vm, state -> {
            JsonNode rounds = state.path("result").path("rounds");
            for (; shown[0] < rounds.size(); shown[0]++) {
                JsonNode r = rounds.get(shown[0]);
                steps.print(String.format(
                        Locale.ROOT,
                        "%-11s %6d pages, %9s sent; skipped: %d zero, %d in base, %d duplicate; %d disk blocks; %d ms",
                        r.path("final").asBoolean()
                                ? "final round"
                                : "round " + r.path("round").asText(),
                        r.path("sent").asLong(),
                        Sizes.format(r.path("bytes").asLong()),
                        r.path("zero").asLong(),
                        r.path("base").asLong(),
                        r.path("same").asLong() + r.path("unchanged").asLong(),
                        r.path("diskBlocks").asLong(),
                        r.path("ms").asLong()));
            }
        });
        steps.print(String.format(
                Locale.ROOT,
                "%d ms in total, %s sent",
                result.path("totalMs").asLong(),
                Sizes.format(result.path("bytes").asLong())));
    }

    private static Map<String, JsonNode> vms(ApiClient api) {
        Map<String, JsonNode> vms = new TreeMap<>();
        api.get("/vms").forEach(vm -> vms.put(vm.path("name").asText(), vm));
        return vms;
    }

    private static Map<String, String> placements(ApiClient api) {
        Map<String, String> placed = new TreeMap<>();
        vms(api).forEach((name, vm) -> placed.put(name, vm.path("host").asText()));
        return placed;
    }

    private Map<String, Long> heartbeatsOn(Map<String, String> placed, String host) {
        Map<String, Long> beats = new TreeMap<>();
        placed.forEach((vm, h) -> {
            if (h.equals(host)) {
                beats.put(vm, log(host, vm).last().map(Heartbeat::n).orElse(0L));
            }
        });
        return beats;
    }

    private GuestLog log(String host, String vm) {
        return GuestLog.read(cluster.member(host).serialLog(vm));
    }

    /** Prints the last lines of a VM's serial output, then follows it for two seconds. */
    private void followLog(ApiClient api, String vm) throws InterruptedException {
        StringBuilder unshown = new StringBuilder();
        long offset = readLog(api, vm, 0, unshown);
        int end = unshown.lastIndexOf("\n") + 1;
        List<String> lines = unshown.substring(0, end).lines().toList();
        lines.subList(Math.max(0, lines.size() - LOG_TAIL), lines.size()).forEach(steps::print);
        unshown.delete(0, end);
        for (int looked = 0; looked < LOG_LOOKS; looked++) {
            Thread.sleep(LOG_POLL_MS);
            offset = readLog(api, vm, offset, unshown);
            end = unshown.lastIndexOf("\n") + 1;
            unshown.substring(0, end).lines().forEach(steps::print);
            unshown.delete(0, end);
        }
    }

    private static long readLog(ApiClient api, String vm, long from, StringBuilder into) {
        long offset = from;
        JsonNode part;
        do {
            part = api.get("/vms/" + vm + "/logs?offset=" + offset);
            offset = part.path("next").asLong();
            into.append(
                    new String(Base64.getDecoder().decode(part.path("data").asText()), StandardCharsets.ISO_8859_1));
        } while (part.path("more").asBoolean());
        return offset;
    }

    private void printPs(ApiClient api) {
        out.printf("      %-10s %-9s %-8s %-6s %s%n", "NAME", "STATE", "HOST", "EPOCH", "REASON");
        vms(api).values()
                .forEach(vm -> out.printf(
                        "      %-10s %-9s %-8s %-6s %s%n",
                        vm.path("name").asText(),
                        vm.path("state").asText(),
                        vm.path("host").asText(),
                        vm.path("epoch").asText(),
                        vm.path("reason").asText()));
    }

    private void printKeptCluster() {
        out.println("\nThe cluster with the test guests is still running. To inspect it:");
        Member member = cluster.members().get(0);
        out.println("  export STARDUST_NODE=" + member.address() + ":" + member.portBase() + " STARDUST_TOKEN_FILE="
                + cluster.tokenFile());
        out.println("  stardust ps");
        out.println("To stop and delete it: pkill -f " + directory + " && rm -r " + directory);
    }

    private void cleanUp() {
        if (linux != null) {
            linux.close();
        }
        if (cluster != null) {
            cluster.close();
        }
        if (Files.exists(directory)) {
            LocalCluster.deleteTree(directory);
        }
    }

    private Path sampleOf(Path image) throws IOException {
        steps.print("emulated guests would need minutes to hash the whole image, so they get " + EMULATED_MIB
                + " MiB of it");
        return writeSample(image, EMULATED_MIB, cluster.directory().resolve("disk.raw"));
    }

    /** Leaves out the first MiB: with the superblock, the import would reject the sample as a truncated image. */
    static Path writeSample(Path image, int sizeMib, Path sample) throws IOException {
        try (InputStream in = Files.newInputStream(image);
                OutputStream to = Files.newOutputStream(sample)) {
            in.skipNBytes(1 << 20);
            for (int mib = 0; mib < sizeMib; mib++) {
                to.write(in.readNBytes(1 << 20));
            }
        }
        return sample;
    }
}
