package dev.stardust.chaos.fault;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.check.GuestWatch;
import dev.stardust.chaos.check.RunningVcpu;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/**
 * Kills the source, the target or the leader during a live migration, restarts it and checks the result. The VM must
 * have exactly one owner, never run twice, keep its data and not stay paused. It may be lost only if no complete copy
 * survived.
 */
public final class MigrationKill {
    /** This guest's migration lasts long enough to be interrupted, but still converges. */
    private static final String GUEST =
            "fill_mib=128 ws_mib=32 rate_mibs=60 random_pct=50 disk_kibs=256 disk_ws_mib=4 hb_ms=250";

    private static final int MEMORY_MIB = 256;
    private static final int JUDGED_AFTER_MS = 30_000;
    private static final int LOOK_AGAIN_MS = 250;
    private static final int WATCH_MS = 2_000;
    private static final int CALM_TIMEOUT_MS = 60_000;
    private static final int COPYING_TIMEOUT_MS = 30_000;
    private static final int LOOK_FOR_COPY_MS = 5;

    /** A running vCPU often exits the guest, but never for this many consecutive 1 ms samples. */
    private static final int SAMPLES_OUTSIDE = 3;

    private final TestCluster cluster;

    /** @param cluster a healthy three-node cluster */
    public MigrationKill(TestCluster cluster) {
        this.cluster = cluster;
    }

    /**
     * Migrates a VM without a kill, and returns the duration of the copy phase in milliseconds. The kills are timed
     * relative to it.
     */
    public long baselineCopyMs(String vm) throws IOException, InterruptedException {
        Member source = cluster.members().get(0);
        Member target = cluster.members().get(1);
        cluster.run(vm, source, MEMORY_MIB, GUEST);
        try (GuestWatch watch = new GuestWatch(cluster.nodes(), vm)) {
            JsonNode job = cluster.api().post("/vms/" + vm + "/migrate", Map.of("to", target.name()));
            awaitCopying(vm, target);
            long begin = System.nanoTime();
            Jobs.await(cluster.api(), job, vm, state -> {});
            long ms = (System.nanoTime() - begin) / 1_000_000;
            long beat = watch.lastHeartbeat();
            LocalCluster.await(
                    vm + " keeps running after a migration without faults",
                    CALM_TIMEOUT_MS,
                    () -> watch.lastHeartbeat() > beat + 3);
            watch.finish();
            if (!watch.wrong().isEmpty() || !watch.ranOn().equals(Set.of(source.name(), target.name()))) {
                throw new IllegalStateException("a migration without faults failed its checks: " + watch.wrong()
                        + "; the guest ran on " + watch.ranOn());
            }
            remove(vm);
            return ms;
        }
    }

    /**
     * Waits until the target has created its VM. Gives up after a timeout, in case the migration has already failed.
     */
    private void awaitCopying(String vm, Member target) throws InterruptedException {
        long end = System.nanoTime() + COPYING_TIMEOUT_MS * 1_000_000L;
        while (System.nanoTime() < end
                && RunningVcpu.of(cluster.nodes(), vm).stream()
                        .noneMatch(t -> t.host().equals(target.name()))) {
            Thread.sleep(LOOK_FOR_COPY_MS);
        }
    }

    /** Waits until the source's vCPU is paused. Gives up after a timeout, in case the migration has already failed. */
    private void awaitPause(String vm, Member source) throws InterruptedException {
        List<RunningVcpu> threads = RunningVcpu.of(cluster.nodes(), vm).stream()
                .filter(t -> t.host().equals(source.name()))
                .toList();
        long end = System.nanoTime() + COPYING_TIMEOUT_MS * 1_000_000L;
        int outside = 0;
        while (System.nanoTime() < end && outside < SAMPLES_OUTSIDE) {
            outside = threads.stream().anyMatch(RunningVcpu::inGuest) ? 0 : outside + 1;
            Thread.sleep(1);
        }
    }

    /**
     * Runs one trial: starts and migrates a VM, kills and restarts the victim, checks the result and removes the VM.
     */
    public KillResult run(KillPlan plan) throws IOException, InterruptedException {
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
        cluster.run(plan.vm(), source, MEMORY_MIB, GUEST);
        try (GuestWatch watch = new GuestWatch(cluster.nodes(), plan.vm())) {
            ApiClient api = cluster.nodes().client(plan.victim() == Victim.LEADER ? source : leader);
            api.post("/vms/" + plan.vm() + "/migrate", Map.of("to", target.name()));
            if (plan.moment() != KillPhase.ORDER) {
                awaitCopying(plan.vm(), target);
            }
            if (plan.moment() == KillPhase.PAUSE) {
                awaitPause(plan.vm(), source);
            }
            Thread.sleep(plan.delayMs());
            if (plan.extent() == KillScope.HOST) {
                LocalCluster.killHost(victim);
            } else {
                LocalCluster.killNode(victim);
            }
            cluster.nodes().start(victim);
            KillResult result = checkRecovery(plan, source, target, watch);
            try {
                remove(plan.vm());
            } catch (RuntimeException e) {
                result.wrong().add("the VM cannot be removed: " + e.getMessage());
            }
            return result;
        }
    }

    private KillResult checkRecovery(KillPlan plan, Member source, Member target, GuestWatch watch)
            throws InterruptedException {
        long begin = System.nanoTime();
        List<String> wrong;
        long ms;
        do {
            Thread.sleep(LOOK_AGAIN_MS);
            wrong = inconsistencies(plan, source, target, watch);
            ms = (System.nanoTime() - begin) / 1_000_000;
        } while (!wrong.isEmpty() && ms < JUDGED_AFTER_MS);
        if (wrong.isEmpty()) {
            wrong = afterwards(plan, source, target, watch);
        }
        String outcome = outcome(plan.vm());
        watch.finish();
        // If the target host dies before the commit, the guest resumes on the source from its pause, and may repeat a
        // heartbeat.
        boolean wentBack =
                plan.victim() == Victim.TARGET && plan.extent() == KillScope.HOST && outcome.contains(source.name());
        watch.wrong().stream()
                .filter(told -> !(wentBack && told.startsWith("two guests printed")))
                .forEach(wrong::add);
        return new KillResult(plan, outcome, ms, wrong);
    }

    /** Lists the remaining inconsistencies. All nodes must name the same owner, and only that host may run the VM. */
    private List<String> inconsistencies(KillPlan plan, Member source, Member target, GuestWatch watch) {
        List<String> wrong = new ArrayList<>();
        Set<String> owners = new TreeSet<>();
        JsonNode vm = null;
        for (Member member : cluster.members()) {
            try {
                vm = cluster.vm(member, plan.vm());
                owners.add(vm.path("host").asText() + " at epoch "
                        + vm.path("epoch").asText() + ", " + vm.path("state").asText());
            } catch (RuntimeException e) {
                wrong.add(member.name() + " does not respond: " + e.getMessage());
            }
        }
        if (owners.size() != 1) {
            wrong.add("the nodes do not agree on the VM's host and state: " + owners);
        }
        if (!wrong.isEmpty()) {
            return wrong;
        }
        // The migration is retried if the target restarts in time.
        if (cluster.api()
                .get("/vms/" + plan.vm() + "/explanation")
                .path("balance")
                .asText()
                .contains("it is migrating to")) {
            wrong.add("the VM's migration has not finished");
        }
        String owner = vm.path("host").asText();
        String state = vm.path("state").asText();
        if (state.equals("running")) {
            requireThreads(plan.vm(), List.of(owner), wrong);
        } else if (state.equals("failed")) {
            requireThreads(plan.vm(), List.of(), wrong);
            if (vm.path("reason").asText().isEmpty()) {
                wrong.add("the VM has failed, but no reason is recorded");
            }
            if (!mayBeLost(plan, owner, source, target, watch)) {
                wrong.add("the VM was lost although a complete copy survived: " + vm);
            }
        } else {
            wrong.add("the VM is " + state + ": " + vm.path("reason").asText());
        }
        for (Member member : cluster.members()) {
            if (!member.name().equals(owner) && Files.exists(member.vmDirectory(plan.vm()))) {
                wrong.add(member.name() + " still has the VM's directory");
            }
        }
        return wrong;
    }

    /**
     * Whether the only complete copy died with its host: the source before the commit, or the target after the guest
     * ran there. Sampling can miss a very short run on the target, so the target's start marker is checked too.
     */
    private static boolean mayBeLost(KillPlan plan, String owner, Member source, Member target, GuestWatch watch) {
        if (plan.extent() == KillScope.NODE) {
            return false;
        }
        return switch (plan.victim()) {
            case SOURCE -> owner.equals(source.name());
            case TARGET ->
                owner.equals(target.name())
                        && (watch.ranOn().contains(target.name()) || Files.exists(target.startedMark(plan.vm())));
            case LEADER -> false;
        };
    }

    private void requireThreads(String vm, List<String> hosts, List<String> wrong) {
        List<String> found = RunningVcpu.of(cluster.nodes(), vm).stream()
                .map(RunningVcpu::host)
                .toList();
        if (!found.equals(hosts)) {
            wrong.add("vCPU threads are on " + found + ", not on " + hosts);
        }
    }

    /** Checks that the cluster stays consistent, and that a VM reported as running makes progress on its host only. */
    private List<String> afterwards(KillPlan plan, Member source, Member target, GuestWatch watch)
            throws InterruptedException {
        Map<String, Long> before = watch.written();
        long beat = watch.lastHeartbeat();
        Thread.sleep(WATCH_MS);
        List<String> wrong = inconsistencies(plan, source, target, watch);
        Map<String, Long> after = watch.written();
        Set<String> writing = new HashSet<>();
        after.forEach((host, bytes) -> {
            if (bytes > before.getOrDefault(host, 0L)) {
                writing.add(host);
            }
        });
        JsonNode vm = cluster.vm(cluster.members().get(0), plan.vm());
        Set<String> expected = vm.path("state").asText().equals("running")
                ? Set.of(vm.path("host").asText())
                : Set.of();
        if (!writing.equals(expected)) {
            wrong.add("the VM's serial log grows on " + writing + ", but should grow on " + expected);
        }
        if (!expected.isEmpty() && watch.lastHeartbeat() <= beat) {
            wrong.add("the guest printed no heartbeat in " + WATCH_MS + " ms");
        }
        return wrong;
    }

    private String outcome(String name) {
        try {
            JsonNode vm = cluster.vm(cluster.members().get(0), name);
            return vm.path("state").asText() + " on " + vm.path("host").asText() + " at epoch "
                    + vm.path("epoch").asText()
                    + (vm.path("reason").asText().isEmpty()
                            ? ""
                            : " (" + vm.path("reason").asText() + ")");
        } catch (RuntimeException e) {
            return "unknown: " + e.getMessage();
        }
    }

    private void remove(String vm) {
        cluster.api().delete("/vms/" + vm + "?force=true");
    }
}
