package dev.stardust.chaos.fault;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.net.Network;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.cli.Jobs;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code stardust chaos}. */
@Command(
        name = "chaos",
        mixinStandardHelpOptions = true,
        description =
                "Cuts off, kills and freezes five nodes in network namespaces, one a round. No VM may run twice, and each must run again. Needs root.")
public final class ChaosCommand implements Callable<Integer> {
    private static final int HOSTS = 5;
    private static final int PORT_BASE = 7700;
    private static final int LIMIT_MS = 180_000;

    /** A blow lasts until the VMs of its host run elsewhere, but no longer: a link that flaps may keep its lease. */
    private static final int LONGEST_S = 45;

    private static final long LOOK_MS = 50;

    @Option(names = "--rounds", paramLabel = "N", description = "so many (default 7: each kind of fault once)")
    private int rounds = 7;

    @Option(names = "--seed", paramLabel = "SEED", description = "of which fault strikes which host (default 1)")
    private long seed = 1;

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (rounds < 1) {
            throw new ToolException(ToolException.USAGE, "--rounds must be at least 1, not " + rounds);
        }
        Report report = new Report(
                        "chaos", "Chaos", "./stardust chaos --rounds " + rounds + " --seed " + seed, System.out)
                .add(MachineDescription.text());
        try (Teardown teardown = new Teardown()) {
            Path folder = Files.createTempDirectory("stardust-chaos-");
            System.out.println("the nodes' logs are in " + folder + " until all has gone well");
            Network network = teardown.add(Network.create("sdchaos", "10.213.7."));
            LocalCluster nodes = teardown.add(new LocalCluster(folder));
            Map<Member, Network.Namespace> places = new HashMap<>();
            for (int n = 1; n <= HOSTS; n++) {
                Network.Namespace place = network.add("n" + n);
                places.put(nodes.add("node-" + n, place.address(), PORT_BASE, place::wrap), place);
            }
            nodes.form(LIMIT_MS);
            List<String> vms = deploy(nodes);
            Pulse pulse = new Pulse(nodes.members(), vms);
            ScheduledExecutorService watch = Daemons.one("pulse");
            teardown.add(watch::shutdownNow);
            Daemons.every(watch, LOOK_MS, "the pulse", pulse::look);
            report.add(new Rounds(nodes, places, vms, pulse).run(rounds, new Random(seed)));
            nodes.close();
            LocalCluster.deleteTree(folder);
        }
        report.write(Report.home());
        return 0;
    }

    private static List<String> deploy(LocalCluster nodes) {
        ApiClient api = nodes.client(nodes.members().get(0));
        String file = "{name: chaos, vms: [{name: vm, count: " + HOSTS
                + ", memory: 16MiB, restart: always, spread: true, args: rate_mibs=0 hb_ms=200 disk_read=0}]}";
        Jobs.await(api, api.postText("/deployments", file, Map.of()), "deploy", job -> {});
        return IntStream.rangeClosed(1, HOSTS).mapToObj(n -> "vm-" + n).toList();
    }

    private record Rounds(LocalCluster nodes, Map<Member, Network.Namespace> places, List<String> vms, Pulse pulse) {
        ReportTable run(int rounds, Random random) throws IOException, InterruptedException {
            ReportTable table = new ReportTable("fault", "host", "its VMs", "until all ran elsewhere, s");
            List<Blow> blows = new ArrayList<>(List.of(Blow.values()));
            Collections.shuffle(blows, random);
            settle();
            for (int round = 0; round < rounds; round++) {
                Blow blow = blows.get(round % blows.size());
                Member host = pulse.since(
                                vms.get(random.nextInt(vms.size())), System.nanoTime() - TimeUnit.MINUTES.toNanos(1))
                        .orElseThrow();
                String role = nodes.client(host)
                                .get("/cluster")
                                .path("leader")
                                .asText()
                                .equals(host.name())
                        ? ", the leader"
                        : "";
                long beganNs = System.nanoTime();
                List<String> its = vms.stream()
                        .filter(vm -> pulse.since(vm, beganNs - TimeUnit.MINUTES.toNanos(1))
                                .equals(Optional.of(host)))
                        .toList();
                System.out.println("round " + (round + 1) + ": " + host.name() + role + " " + blow);
                boolean moved = strike(blow, host, its);
                String took =
                        moved ? String.format(Locale.ROOT, "%.1f", (System.nanoTime() - beganNs) / 1e9) : "they stayed";
                blow.heal(nodes, host, places.get(host));
                settle();
                if (!moved && blow != Blow.FLAPPING) {
                    throw new ToolException(
                            ToolException.INTERNAL, its + " did not run elsewhere within " + LONGEST_S + " s");
                }
                table.row(
                        blow.name().toLowerCase(Locale.ROOT).replace('_', ' '),
                        host.name() + role,
                        Integer.toString(its.size()),
                        took);
            }
            return table;
        }

        private boolean strike(Blow blow, Member host, List<String> its) throws InterruptedException {
            long beganNs = System.nanoTime();
            for (int second = 0; second < LONGEST_S; second++) {
                blow.strike(host, places.get(host), second);
                for (long ms = 0; ms < 1_000; ms += LOOK_MS) {
                    Thread.sleep(LOOK_MS);
                    if (its.stream().allMatch(vm -> pulse.since(vm, beganNs)
                            .filter(there -> !there.equals(host))
                            .isPresent())) {
                        return true;
                    }
                }
            }
            return false;
        }

        /** Each node says of each VM that it runs, and is guarded; its guest beats there, and no other host has anything of it. */
        private void settle() {
            long sinceNs = System.nanoTime();
            for (Member asked : nodes.members()) {
                for (String vm : vms) {
                    LocalCluster.await(asked.name() + " sees " + vm + " well", LIMIT_MS, () -> {
                        JsonNode told = nodes.client(asked).get("/vms/" + vm + "/explanation");
                        return told.path("state").asText().equals("running")
                                && told.path("death").asText().startsWith("another host")
                                && pulse.since(vm, sinceNs)
                                        .map(Member::name)
                                        .equals(Optional.of(told.path("host").asText()))
                                && nodes.members().stream()
                                                .filter(host -> Files.exists(host.vmFolder(vm)))
                                                .count()
                                        == 1;
                    });
                }
            }
            if (!pulse.breaches().isEmpty()) {
                throw new ToolException(ToolException.INTERNAL, "guests ran twice: " + pulse.breaches());
            }
        }
    }
}
