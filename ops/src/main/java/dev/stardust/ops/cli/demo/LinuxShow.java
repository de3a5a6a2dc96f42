package dev.stardust.ops.cli.demo;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.client.ExecResult;
import dev.stardust.ops.client.StardustClient;
import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The Linux part of the demo: runs six Linux VMs and two test guests on three nodes. One Linux VM serves pages
 * and checks its disk while it is migrated repeatedly. This process must be started in its own network
 * namespace.
 */
public final class LinuxShow {
    private static final int NODES = 3;
    private static final int VMS = 6;
    private static final int NATIVE = 2;
    private static final int START_TIMEOUT_MS = 120_000;
    private static final int GUEST_TIMEOUT_MS = 180_000;
    private static final String DEPLOYMENT = "examples/linux.yaml";
    private static final String NATIVE_DEPLOYMENT = "examples/native.yaml";
    private static final String NATIVE_NAME = "native-";
    private static final String SERVER = "web";
    private static final String PAGE_LINE = "a page of a Linux VM\n";
    private static final int PAGE_BYTES = 8192;

    /** The number of records that the guest writes before it reads the first one back. */
    private static final int RECORDS_UNREAD = 7;

    private final Steps steps;
    private final int moves;
    private final DemoNetwork network;
    private final LocalCluster cluster;
    private final ApiClient api;
    private long answered;
    private List<String> failures = List.of();
    private Check before = new Check(0, 0);
    private Check after = before;

    /** The guest's disk check: how many records it wrote, and how many it read back incorrectly. */
    private record Check(long records, long wrong) {
        static Check ask(InetSocketAddress server) throws IOException {
            String[] words = PageClient.get(server, "/check").strip().split(" ");
            return new Check(Long.parseLong(words[0]), Long.parseLong(words[1]));
        }
    }

    private LinuxShow(Path directory, int portBase, Steps steps, int moves, DemoNetwork network) throws IOException {
        this.network = network;
        this.moves = moves;
        this.steps = steps;
        cluster = new LocalCluster(directory);
        for (int n = 1; n <= NODES; n++) {
            cluster.add(n, portBase);
        }
        api = cluster.client(cluster.members().get(0));
    }

    /**
     * Arguments: directory, first port, first step number, total steps, kernel package, image, result file, number of
     * migrations, {@link DemoNetwork}.
     */
    public static void main(String[] args) throws IOException {
        Steps steps = new Steps(System.out, Integer.parseInt(args[3]), Integer.parseInt(args[2]));
        LinuxShow show = new LinuxShow(
                Path.of(args[0]),
                Integer.parseInt(args[1]),
                steps,
                Integer.parseInt(args[7]),
                DemoNetwork.valueOf(args[8]));
        ShutdownHook.add("clean-up", show.cluster::close);
        // Exit with the parent, which cannot stop this process if it is killed.
        ProcessHandle.current().parent().ifPresent(demo -> {
            var unused = demo.onExit().thenRun(() -> System.exit(1));
        });
        show.start();
        show.importImage(Path.of(args[4]), Path.of(args[5]));
        show.deploy();
        show.move();
        List<Claim> claims = show.claims();
        show.cloneDeployment().ifPresent(claims::add);
        steps.end();
        LinuxPart.write(Path.of(args[6]), new LinuxPart.Shown(claims));
        System.exit(0);
    }

    private void start() throws IOException {
        steps.begin("Linux: starting three nodes with " + network.description + " in a network namespace of their own");
        network.create();
        cluster.formWithTls(START_TIMEOUT_MS);
        if (network == DemoNetwork.CLUSTER) {
            api.post("/settings/network-subnet", Map.of("value", DemoNetwork.SUBNET));
        }
        for (JsonNode node : api.get("/nodes")) {
            steps.print(node.path("name").asText() + " can use "
                    + node.path("hypervisors").asText());
        }
    }

    private void importImage(Path kernel, Path image) {
        steps.begin("Importing Debian's cloud kernel and a BusyBox image");
        Jobs.await(api, api.post("/kernels", Map.of("path", kernel.toString(), "name", "debian-cloud")), "", s -> {});
        Map<String, Object> boot = Map.of(
                "mode", "wanted",
                "root", "/dev/vda",
                "rootType", "ext4",
                "init", "agent",
                "args", "",
                "command", List.of("/bin/sh"));
        JsonNode imported = Jobs.await(
                api,
                api.post("/images", Map.of("name", "busybox", "path", image.toString(), "boot", boot)),
                "",
                s -> {});
        steps.print(Sizes.format(imported.path("sizeBytes").asLong()) + " in "
                + imported.path("chunks").asLong() + " chunks, "
                + Sizes.format(imported.path("storedBytes").asLong()) + " stored");
    }

    private void deploy() throws IOException {
        steps.begin("Deploying " + DEPLOYMENT + ": six Linux VMs on the hypervisor qemu, which needs no KVM");
        long startedNs = System.nanoTime();
        deploy(DEPLOYMENT, network.adapt(read(DEPLOYMENT)));
        deploy(NATIVE_DEPLOYMENT, read(NATIVE_DEPLOYMENT));
        LocalCluster.await("six Linux VMs are ready", GUEST_TIMEOUT_MS, () -> ready().size() == VMS);
        steps.print(
                String.format(Locale.ROOT, "all six are ready after %.1f s", (System.nanoTime() - startedNs) / 1e9));
        LocalCluster.await(
                "the test guests are running", GUEST_TIMEOUT_MS, () -> natives().size() == NATIVE);
        for (JsonNode vm : api.get("/vms")) {
            steps.print(String.format(
                    Locale.ROOT,
                    "%-9s %-9s %-9s on %s",
                    vm.path("name").asText(),
                    vm.path("hypervisor").asText(),
                    vm.path("state").asText(),
                    vm.path("host").asText()));
        }
        LocalCluster.await(SERVER + " serves pages and has read its first record back", GUEST_TIMEOUT_MS, () -> {
            try {
                before = Check.ask(network.server());
                return before.records() > RECORDS_UNREAD;
            } catch (IOException e) {
                // It does not listen yet.
                return false;
            }
        });
    }

    private static String read(String example) throws IOException {
        return Files.readString(Installation.home().resolve(example));
    }

    private void deploy(String example, String yaml) {
        Map<String, String> headers = Map.of("Content-Type", "application/yaml", "X-File-Name", example);
        Jobs.await(api, api.postText("/deployments", yaml, headers), "", state -> {});
    }

    private void move() throws IOException {
        steps.begin(
                "Migrating " + SERVER + " " + moves + " times in a row while it serves pages and writes to its disk");
        before = Check.ask(network.server());
        long startedNs = System.nanoTime();
        double[] gapsMs = new double[moves];
        PageClient visitor = new PageClient(network.server(), "/page", page());
        try (visitor) {
            for (int move = 0; move < moves; move++) {
                visitor.takeLongestGapMs();
                String to = nextHost();
                JsonNode result =
                        Jobs.await(api, api.post("/vms/" + SERVER + "/migrate", Map.of("to", to)), "", state -> {});
                long then = visitor.answered();
                LocalCluster.await(
                        SERVER + " answers on " + to,
                        GUEST_TIMEOUT_MS,
                        () -> visitor.answered() > then || !visitor.failures().isEmpty());
                gapsMs[move] = visitor.takeLongestGapMs();
                steps.print(String.format(
                        Locale.ROOT,
                        "%2d to %s: %5d ms, %9s sent; longest gap between responses %4.0f ms",
                        move + 1,
                        to,
                        result.path("totalMs").asLong(),
                        Sizes.format(result.path("bytes").asLong()),
                        gapsMs[move]));
            }
        }
        answered = visitor.answered();
        failures = visitor.failures();
        double totalS = (System.nanoTime() - startedNs) / 1e9;
        Check atEnd = Check.ask(network.server());
        // Wait until every record written during the migrations has been read back.
        LocalCluster.await(SERVER + " checks what it wrote", GUEST_TIMEOUT_MS, () -> {
            try {
                after = Check.ask(network.server());
                return after.records() > atEnd.records() + RECORDS_UNREAD;
            } catch (IOException e) {
                return false;
            }
        });
        Arrays.sort(gapsMs);
        steps.print(String.format(
                Locale.ROOT,
                "%d migrations in %.0f s, %d requests answered; longest gap per migration: median %.0f ms,"
                        + " maximum %.0f ms",
                moves,
                totalS,
                answered,
                gapsMs[moves / 2],
                gapsMs[moves - 1]));
        steps.end();
    }

    private Optional<Claim> cloneDeployment() {
        steps.begin("Cloning the running deployment with its memory and data");
        if (network != DemoNetwork.CLUSTER) {
            steps.print("skipped: a clone needs a cluster network, which needs root");
            return Optional.empty();
        }
        return Optional.of(new CloneStep(client(), steps).run());
    }

    private StardustClient client() {
        Member node = cluster.members().get(0);
        return StardustClient.of(node.address() + ":" + node.portBase(), cluster.tokenFile());
    }

    private List<Claim> claims() {
        Map<String, String> placed = ready();
        List<String> wrong = new ArrayList<>();
        if (placed.size() != VMS) {
            wrong.add("only these VMs are ready: " + placed.keySet());
        }
        placed.forEach((vm, host) -> {
            for (Member member : cluster.members()) {
                int found = ProcessTable.inDirectory("qemu-system", member.vmDirectory(vm))
                        .size();
                if (found != (member.name().equals(host) ? 1 : 0)) {
                    wrong.add(vm + " of " + host + " has " + found + " processes at " + member.name());
                }
                if (!member.name().equals(host) && Files.exists(member.vmDirectory(vm))) {
                    wrong.add(member.vmDirectory(vm) + " is still there");
                }
            }
        });
        List<String> unread = new ArrayList<>();
        if (after.wrong() > 0) {
            unread.add(after.wrong() + " records were wrong");
        }
        if (after.records() <= before.records()) {
            unread.add("the VM wrote nothing during the migrations");
        }
        List<String> natives = natives();
        List<Claim> claims = new ArrayList<>(List.of(
                Claim.of(
                        "six Linux VMs are ready, each with one process, and only on its own host",
                        wrong,
                        "counted in /proc after " + moves + " migrations"),
                Claim.of(
                        "no request to the migrating Linux VM was lost or answered wrongly",
                        failures.isEmpty() && answered == 0 ? List.of("none was answered") : failures,
                        answered + " requests, each over a new connection"),
                Claim.of(
                        "the migrating Linux VM read back all its disk writes correctly",
                        unread,
                        (after.records() - before.records()) + " records"),
                Claim.of(
                        "two test guests run alongside the Linux VMs",
                        natives.size() == NATIVE ? List.of() : List.of("running: " + natives),
                        String.join(", ", natives))));
        if (network == DemoNetwork.CLUSTER) {
            claims.add(reachableByName(placed));
        }
        return claims;
    }

    private Claim reachableByName(Map<String, String> placed) {
        String claim = "a Linux VM on another host reaches the migrated VM by its name";
        Optional<String> client = placed.keySet().stream()
                .filter(vm -> !placed.get(vm).equals(placed.get(SERVER)))
                .findFirst();
        if (client.isEmpty()) {
            return Claim.of(claim, List.of("no Linux VM is ready on another host"), "");
        }
        String url = "http://" + SERVER + "/page";
        ExecResult fetched = client().exec(client.get(), "wget", "-qO-", url);
        return Claim.of(
                claim,
                fetched.stdout().equals(page())
                        ? List.of()
                        : List.of("wget failed: " + fetched.stderr().strip()),
                client.get() + " on " + placed.get(client.get()) + " fetched " + url + " from " + placed.get(SERVER));
    }

    private String nextHost() {
        String now = ready().get(SERVER);
        List<String> names = cluster.members().stream().map(Member::name).toList();
        return names.get((names.indexOf(now) + 1) % NODES);
    }

    /** Returns the host of each VM whose guest agent is ready. */
    private Map<String, String> ready() {
        Map<String, String> ready = new TreeMap<>();
        for (JsonNode vm : api.get("/vms")) {
            if (vm.path("state").asText().equals("running") && vm.path("ready").asBoolean()) {
                ready.put(vm.path("name").asText(), vm.path("host").asText());
            }
        }
        return ready;
    }

    private List<String> natives() {
        List<String> natives = new ArrayList<>();
        for (JsonNode vm : api.get("/vms")) {
            if (vm.path("state").asText().equals("running")
                    && vm.path("name").asText().startsWith(NATIVE_NAME)) {
                natives.add(vm.path("name").asText() + " by "
                        + vm.path("hypervisor").asText() + " on "
                        + vm.path("host").asText());
            }
        }
        return natives;
    }

    private static String page() {
        return PAGE_LINE.repeat(PAGE_BYTES / PAGE_LINE.length() + 1).substring(0, PAGE_BYTES);
    }
}
