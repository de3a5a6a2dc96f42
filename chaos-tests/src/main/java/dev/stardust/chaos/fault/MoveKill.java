package dev.stardust.chaos.fault;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.check.GuestWatch;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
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
 * agree on what has moved, and a VM may stop running only if its whole host was killed, or the node that was starting it. Repeating the request must then
 * complete the move, with all data intact and none left on the source.
 */
public final class MoveKill {
    private static final int TIMEOUT_MS = 120_000;

    /** Slow enough to interrupt an offline move during its transfer. */
    private static final int MIB_PER_SECOND = 8;

    private final TestCluster cluster;

    /** The duration of each kind of move without a kill, from the first data on the target, in milliseconds. */
    private final Map<MoveKind, Long> baselineMs = new EnumMap<>(MoveKind.class);

    /** Builds the guests' image in a healthy three-node cluster. */
    public MoveKill(TestCluster cluster) {
        this.cluster = cluster;
        cli("image", "build", MovingSet.IMAGE);
    }

    /** Moves a set without a kill, notes how long that takes, and returns its new host. */
    private Member measure(MovingSet set, Member from, List<Member> others) {
        ApiClient api = cluster.api();
        JsonNode job = set.migratesLive()
                ? api.post("/nodes/" + from.name() + "/drain", Map.of())
                : requestMove(api, set, set.vms(), others.get(0));
        awaitData(set, others);
        long begin = System.nanoTime();
        if (set.migratesLive()) {
            cli("drain", from.name(), "--watch");
        } else {
            Jobs.await(api, job, set.volume, state -> {});
        }
        baselineMs.put(set.kind, (System.nanoTime() - begin) / 1_000_000);
        cli("node", "ready", from.name());
        requireStates(set, null);
        awaitDeleted(set, from);
        return cluster.nodes().member(hostOf(api, "/volumes/" + set.volume));
    }

    private void cli(String... arguments) {
        new InProcessCli(cluster.nodes(), cluster.members().get(0)).run(arguments);
    }

    private static JsonNode requestMove(ApiClient api, MovingSet set, List<String> vms, Member target) {
        Map<String, Object> request = new HashMap<>(Map.of("to", target.name()));
        if (!set.migratesLive()) {
            request.put("mibPerSecond", MIB_PER_SECOND);
        }
        if (set.kind == MoveKind.RESTART) {
            request.put("restart", true);
        }
        return api.post(
                vms.isEmpty() ? "/volumes/" + set.volume + "/move" : "/vms/" + vms.get(0) + "/migrate", request);
    }

    private static Path directory(MovingSet set, Member host) {
        return host.data().resolve("volumes").resolve(set.volume);
    }

    private static boolean hasData(MovingSet set, Member host) {
        return Files.exists(directory(set, host))
                || set.vms().stream().map(host::vmDirectory).anyMatch(Files::exists);
    }

    private static void awaitData(MovingSet set, List<Member> targets) {
        LocalCluster.await("the target receives the data", TIMEOUT_MS, () -> targets.stream()
                .anyMatch(host -> hasData(set, host)));
    }

    private static void awaitDeleted(MovingSet set, Member source) {
        LocalCluster.await("the source has deleted its copies", TIMEOUT_MS, () -> !hasData(set, source));
    }

    /**
     * Runs one trial. The first one of each kind begins with a move without a kill, by a drain if its VMs migrate live.
     *
     * @param fraction the time of the kill, from 0 for the first data on the target to 1 for the end of that move
     */
    public KillResult run(MoveKind kind, String name, Victim victim, KillScope extent, double fraction)
            throws IOException, InterruptedException {
        Member leader = cluster.leader();
        List<Member> others = new ArrayList<>(cluster.members());
        others.remove(leader);
        boolean measured = baselineMs.containsKey(kind);
        MovingSet set = new MovingSet(cluster, kind, name, measured ? others.get(0) : leader);
        Member source = measured ? others.get(0) : measure(set, leader, others);
        others.remove(source);
        KillPlan plan = new KillPlan(name, victim, extent, KillPhase.COPYING, (long) (fraction * baselineMs.get(kind)));
        return interrupt(set, plan, source, others.get(0), leader);
    }

    private KillResult interrupt(MovingSet set, KillPlan plan, Member source, Member target, Member leader)
            throws IOException, InterruptedException {
        Member victim =
                switch (plan.victim()) {
                    case SOURCE -> source;
                    case TARGET -> target;
                    case LEADER -> leader;
                };
        List<GuestWatch> watches = !set.migratesLive()
                ? List.of()
                : set.running.stream()
                        .map(vm -> new GuestWatch(cluster.nodes(), vm))
                        .toList();
        try {
            ApiClient api = cluster.nodes().client(plan.victim() == Victim.LEADER ? source : leader);
            JsonNode job = requestMove(api, set, set.vms(), target);
            awaitData(set, List.of(target));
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
            // As for any other start, a VM fails if its node is killed before its machine exists.
            boolean killsVms =
                    plan.extent() == KillScope.HOST || (set.kind == MoveKind.RESTART && plan.victim() == Victim.TARGET);
            requireStates(set, killsVms ? victim : null);
            long settledMs = (System.nanoTime() - begin) / 1_000_000;
            Set<String> hosts = hosts(cluster.api(), set);
            String outcome = hosts.size() > 1 ? "partly moved" : hosts.contains(target.name()) ? "moved" : "stayed";

            complete(set, target);
            watches.forEach(GuestWatch::finish);
            awaitDeleted(set, source);
            List<String> wrong = set.verifyAndRemove();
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
}
