package dev.stardust.chaos.fault;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.net.Network;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Implements {@code stardust chaos}, which injects faults into a local five-node cluster and checks that it recovers.
 */
@Command(
        name = "chaos",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  sudo ./stardust chaos --faults cut-off,disk-full --leader",
        description = "Inject network, process, disk and clock faults into a local five-node cluster, one host"
                + " per round. Check that no VM runs twice and that every VM recovers. Needs root.")
public final class ChaosCommand implements Callable<Integer>, Need.Declared {
    private static final int HOSTS = 5;
    private static final int PORT_BASE = 7700;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Run N rounds, with one fault each (default: one round per fault).")
    private Integer rounds;

    @Option(
            names = "--faults",
            paramLabel = "NAME",
            split = ",",
            description = "Inject these faults in order, separated by commas: ${COMPLETION-CANDIDATES} (default: all,"
                    + " in random order).")
    private List<Fault> named;

    @Option(names = "--leader", description = "Inject every fault on the leader (default: on the host of a random VM).")
    private boolean atLeader;

    @Option(
            names = "--seed",
            paramLabel = "SEED",
            description = "Seed the random choice of faults and hosts (default: 1).")
    private long seed = 1;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.QEMU, Need.NETWORK);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        Random random = new Random(seed);
        List<Fault> faults = faults(random);
        String command = "./stardust chaos --rounds " + faults.size() + " --seed " + seed
                + (atLeader ? " --leader" : "")
                + (named == null
                        ? ""
                        : named.stream().map(Fault::toString).collect(Collectors.joining(",", " --faults ", "")));
        Report report = new Report("chaos", "Chaos", command, System.out).add(MachineDescription.text());
        Path directory = Files.createTempDirectory("stardust-chaos-");
        System.out.println("The nodes' logs are in " + directory + ". They are deleted if the run succeeds.");
        try (Teardown teardown = new Teardown()) {
            report.add(run(stage(teardown, directory, faults, random), faults));
        }
        LocalCluster.deleteTree(directory);
        report.write(Report.home());
        return 0;
    }

    /** Chooses the fault for each round. */
    private List<Fault> faults(Random random) {
        if (rounds != null && rounds < 1) {
            throw new ToolException(ToolException.USAGE, "--rounds must be at least 1, not " + rounds);
        }
        List<Fault> all = new ArrayList<>(List.of(Fault.values()));
        Collections.shuffle(all, random);
        List<Fault> turn = named == null ? all : named;
        if (turn.isEmpty()) {
            throw new ToolException(ToolException.USAGE, "--faults needs at least one fault name, such as cut-off");
        }
        return IntStream.range(0, rounds == null ? turn.size() : rounds)
                .mapToObj(round -> turn.get(round % turn.size()))
                .toList();
    }

    /** Nodes get a shim or a small disk only if a fault needs it. */
    private static ChaosCluster stage(Teardown teardown, Path directory, List<Fault> faults, Random random)
            throws IOException {
        Network network = teardown.add(Network.create("sdchaos", "10.213.7."));
        SmallDisks disks = teardown.add(new SmallDisks());
        LocalCluster nodes = teardown.add(new LocalCluster(directory));
        Path library = faults.stream().anyMatch(Fault::needsShim) ? Shim.build(directory) : null;
        Map<Member, Network.Namespace> places = new HashMap<>();
        Map<Member, Shim> shims = new HashMap<>();
        for (int n = 1; n <= HOSTS; n++) {
            Network.Namespace place = network.add("n" + n);
            Shim shim = library == null ? null : new Shim(library, directory.resolve("dials-" + n));
            Member host = nodes.add(
                    "node-" + n,
                    place.address(),
                    PORT_BASE,
                    command -> place.wrap(shim == null ? command : shim.wrap(command)));
            places.put(host, place);
            shims.put(host, shim);
            if (faults.contains(Fault.DISK_FULL)) {
                disks.mount(host);
            }
        }
        nodes.form(ChaosCluster.LIMIT_MS);
        List<String> vms = deploy(nodes);
        HeartbeatMonitor pulse = new HeartbeatMonitor(nodes.members(), vms);
        Lane watch = Background.shared().lane("pulse");
        teardown.add(watch::shutdownNow);
        watch.every(ChaosCluster.POLL_MS, "the heartbeat monitor", pulse::sample);
        return new ChaosCluster(nodes, places, shims, vms, pulse, random);
    }

    private static List<String> deploy(LocalCluster nodes) {
        ApiClient api = nodes.client(nodes.members().get(0));
        // A migration copies the serial log before the guest moves, which the heartbeat monitor would mistake for a
        // second guest.
        api.post("/settings/rebalance", Map.of("value", "off"));
        String file = "{name: chaos, vms: [{name: vm, count: " + HOSTS
                + ", memory: 16MiB, restart: always, spread: true, args: rate_mibs=0 hb_ms=200 disk_read=0}]}";
        // On a busy machine, the last host is alive well before it accepts VMs. Retrying is safe, because a failed
        // deployment keeps no VMs.
        LocalCluster.await("the VMs are deployed", ChaosCluster.LIMIT_MS, () -> {
            Jobs.await(api, api.postText("/deployments", file, Map.of()), "deploy", job -> {});
            return true;
        });
        return IntStream.rangeClosed(1, HOSTS).mapToObj(n -> "vm-" + n).toList();
    }

    private ReportTable run(ChaosCluster stage, List<Fault> faults) throws IOException, InterruptedException {
        ReportTable table = new ReportTable("fault", "host", "its VMs", "outcome");
        stage.awaitHealthy();
        int round = 0;
        for (Fault fault : faults) {
            Member host = atLeader
                    ? leaderWithAVm(stage)
                    : stage.hostOf(
                            stage.vms().get(stage.random().nextInt(stage.vms().size())));
            String who = host.name() + (host.name().equals(leader(stage)) ? ", the leader" : "");
            int its = stage.vmsOn(host).size();
            round++;
            System.out.println("round " + round + ": injecting " + fault + " on " + who);
            String became = fault.inject(stage, host);
            stage.awaitHealthy();
            table.row(fault.toString(), who, Integer.toString(its), became);
        }
        return table;
    }

    private static String leader(ChaosCluster stage) {
        ApiClient api = stage.nodes().client(stage.nodes().members().get(0));
        return api.get("/cluster").path("leader").asText();
    }

    /** Makes sure that the leader has a VM, because otherwise there would be no failover to observe. */
    private static Member leaderWithAVm(ChaosCluster stage) {
        Member leader = stage.nodes().member(leader(stage));
        if (stage.vmsOn(leader).isEmpty()) {
            ApiClient api = stage.nodes().client(leader);
            String vm = stage.vms().get(0);
            stage.pulse()
                    .whileMigrating(
                            vm,
                            () -> Jobs.await(
                                    api,
                                    api.post("/vms/" + vm + "/migrate", Map.of("to", leader.name())),
                                    "migrate",
                                    job -> {}));
            stage.awaitHealthy();
        }
        return leader;
    }
}
