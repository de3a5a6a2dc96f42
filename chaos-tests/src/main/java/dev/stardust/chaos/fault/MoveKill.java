package dev.stardust.chaos.fault;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.check.GuestWatch;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.cli.Jobs;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Kills the source, the target or the leader while a volume moves, alone or with its VMs, and restarts it. The nodes must
 * agree on what has moved, and a VM may stop running only if its whole host was killed. Repeating the request must then
 * complete the move, with all data intact and none left on the source.
 */
public final class MoveKill {
    private static final int TIMEOUT_MS = 120_000;

    /** Slow enough to interrupt each step. */
    private static final int MIB_PER_SECOND = 8;

    private final TestCluster cluster;

    /** The duration of each kind of move without a kill, from the first data on the target, in milliseconds. */
    private final Map<MoveKind, Long> baselineMs = new EnumMap<>(MoveKind.class);

    /** @param cluster a healthy three-node cluster */
    public MoveKill(TestCluster cluster) {
        this.cluster = cluster;
    }

    /** Returns how long a move takes without a kill. The first call for each kind runs and checks such a move. */
    public long baselineMs(MoveKind kind) {
        if (baselineMs.isEmpty()) {
            new InProcessCli(cluster.nodes(), cluster.members().get(0)).run("image", "build", MovingSet.IMAGE);
        }
        if (!baselineMs.containsKey(kind)) {
            Member source = cluster.members().get(0);
            Member target = cluster.members().get(1);
            MovingSet set = new MovingSet(cluster, kind, "calm-" + kind.label(), source);
            JsonNode job = requestMove(cluster.api(), set, set.vms(), target);
            awaitData(set, target);
            long begin = System.nanoTime();
            Jobs.await(cluster.api(), job, set.volume, state -> {});
            baselineMs.put(kind, (System.nanoTime() - begin) / 1_000_000);
            requireStates(set, null);
            List<String> wrong = verify(set, source);
            if (!wrong.isEmpty()) {
                throw new IllegalStateException("a move without faults failed its checks: " + wrong);
            }
        }
        return baselineMs.get(kind);
    }

    private static JsonNode requestMove(ApiClient api, MovingSet set, List<String> vms, Member target) {
        Map<String, Object> request = new HashMap<>(Map.of("to", target.name(), "mibPerSecond", MIB_PER_SECOND));
        if (set.kind == MoveKind.RESTART) {
            request.put("restart", true);
        }
        return api.post(
                vms.isEmpty() ? "/volumes/" + set.volume + "/move" : "/vms/" + vms.get(0) + "/migrate", request);
    }

    private static Path directory(MovingSet set, Member host) {
        return host.data().resolve("volumes").resolve(set.volume);
    }

    private static void awaitData(MovingSet set, Member target) {
        LocalCluster.await(
                "the target receives the data",
                TIMEOUT_MS,
                () -> Files.exists(directory(set, target))
                        || set.vms().stream().map(target::vmFolder).anyMatch(Files::exists));
    }

    /** Runs one trial. The plan's delay counts from the first data on the target. */
    public KillResult run(MoveKind kind, KillPlan plan) throws IOException, InterruptedException {
        Member leader = cluster.leader();
        List<Member> others = new ArrayList<>(cluster.members());
        others.remove(leader);
        Member source = others.get(0);
        Member target = others.get(1);
        Member victim =
                switch (plan.victim()) {
                    case SOURCE -> source;
                    case TARGET -> target;
                    case LEADER -> leader;
                };
        MovingSet set = new MovingSet(cluster, kind, plan.vm(), source);
        List<GuestWatch> watches = kind == MoveKind.RESTART
                ? List.of()
                : set.running.stream()
                        .map(vm -> new GuestWatch(cluster.nodes(), vm))
                        .toList();
        try {
            ApiClient api = cluster.nodes().client(plan.victim() == Victim.LEADER ? source : leader);
            JsonNode job = requestMove(api, set, set.vms(), target);
            awaitData(set, target);
            Thread.sleep(plan.delayMs());
            if (plan.extent() == KillScope.HOST) {
                LocalCluster.killHost(victim);
            } else {
                LocalCluster.killNode(victim);
            }
            cluster.nodes().start(victim);
            long begin = System.nanoTime();
            LocalCluster.await("the request has ended", TIMEOUT_MS, () -> Set.of("done", "failed")
                    .contains(api.get("/jobs/" + job.path("job").asText())
                            .path("state")
                            .asText()));
            cluster.nodes().awaitState(victim, "member", TIMEOUT_MS);
            requireStates(set, plan.extent() == KillScope.HOST ? victim : null);
            long settledMs = (System.nanoTime() - begin) / 1_000_000;
            Set<String> hosts = hosts(cluster.api(), set);
            String outcome = hosts.size() > 1 ? "partly moved" : hosts.contains(target.name()) ? "moved" : "stayed";

            complete(set, target);
            watches.forEach(GuestWatch::finish);
            List<String> wrong = verify(set, source);
            watches.forEach(watch -> wrong.addAll(watch.wrong()));
            return new KillResult(plan, outcome, settledMs, wrong);
        } catch (RuntimeException e) {
            return new KillResult(plan, "unknown", 0, List.of(Causes.text(e)));
        } finally {
            watches.forEach(GuestWatch::close);
        }
    }

    private static String hostOf(ApiClient api, String path) {
        return api.get(path).path("host").asText();
    }

    private static Set<String> hosts(ApiClient api, MovingSet set) {
        return Stream.concat(
                        Stream.of("/volumes/" + set.volume), set.vms().stream().map(vm -> "/vms/" + vm))
                .map(path -> hostOf(api, path))
                .collect(Collectors.toSet());
    }

    /** Waits until all nodes agree, and each VM is in its original state. {@code killedHost} may be null. */
    private void requireStates(MovingSet set, Member killedHost) {
        LocalCluster.await("all nodes report the VMs in their original states", TIMEOUT_MS, () -> {
            for (String name : set.vms()) {
                JsonNode vm = cluster.api().get("/vms/" + name);
                String state = vm.path("state").asText();
                boolean died = state.equals("failed")
                        && set.running.contains(name)
                        && killedHost != null
                        && killedHost.name().equals(vm.path("host").asText());
                if (vm.hasNonNull("operation")
                        || !(died || state.equals(set.running.contains(name) ? "running" : "stopped"))) {
                    throw new IllegalStateException(
                            name + " is " + state + " on " + vm.path("host") + ": " + vm.path("reason"));
                }
            }
            return cluster.members().stream()
                            .map(node -> hosts(cluster.nodes().client(node), set))
                            .distinct()
                            .count()
                    == 1;
        });
    }

    /** Repeats the request, which is refused until the reservations of the interrupted one have expired. */
    private void complete(MovingSet set, Member target) {
        ApiClient api = cluster.api();
        LocalCluster.await("a repeated request completes the move", TIMEOUT_MS, () -> {
            List<String> left = set.vms().stream()
                    .filter(vm -> !hostOf(api, "/vms/" + vm).equals(target.name()))
                    .toList();
            if (!left.isEmpty() || (set.vms().isEmpty() && !hosts(api, set).contains(target.name()))) {
                Jobs.await(api, requestMove(api, set, left, target), set.volume, state -> {});
            }
            return hosts(api, set).equals(Set.of(target.name()));
        });
    }

    private static List<String> verify(MovingSet set, Member source) {
        LocalCluster.await(
                "the source has deleted its copies",
                TIMEOUT_MS,
                () -> Files.notExists(directory(set, source))
                        && set.vms().stream().map(source::vmFolder).allMatch(Files::notExists));
        return set.verifyAndRemove();
    }
}
