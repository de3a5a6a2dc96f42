package dev.stardust.ops.workload.volume;

import dev.stardust.ops.resource.Volumes.CopyState;
import dev.stardust.scheduler.placement.StandbyPlan;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.state.Mirrors;
import java.util.List;
import java.util.stream.Collectors;

/** Derives the state of a mirror's copies from the cluster state. */
public record MirrorState(ClusterState clusterState, String name, MirrorEntry entry) {
    /** Returns a sentence about each replicated disk of a VM, other than its volumes. Each starts with a full stop. */
    public static String ofDisks(ClusterState clusterState, String vm) {
        StringBuilder text = new StringBuilder();
        for (String name : clusterState.namesUnder(Kind.MIRRORS, DiskReplicas.prefixOf(vm))) {
            if (Mirrors.usersOf(clusterState, name).contains(vm)) {
                CopyState copies = new MirrorState(
                                clusterState,
                                name,
                                clusterState.all(Kind.MIRRORS).get(name))
                        .state();
                text.append(". Disk %d is %s: %s"
                        .formatted(DiskReplicas.parse(name).orElseThrow().number(), copies.state(), copies.reason()));
            }
        }
        return text.toString();
    }

    public CopyState state() {
        if (!entry.isCurrent(Mirrors.era(clusterState))) {
            return entry.foundNoCopy(Mirrors.era(clusterState), clusterState.living())
                    ? new CopyState("unavailable", "no living host has a copy since the recovery of the cluster")
                    : new CopyState(
                            "syncing", "the hosts are comparing their copies after the recovery of the cluster");
        }
        List<String> good = Mirrors.survivors(clusterState, name);
        if (good.isEmpty()) {
            List<String> down = entry.inSyncHosts().stream()
                    .filter(clusterState.hosts()::containsKey)
                    .toList();
            return new CopyState(
                    "unavailable",
                    down.isEmpty()
                            ? "no host has the latest writes"
                            : "the latest writes are only on " + names(down) + ", which must be started");
        }
        String hosts = "all flushed writes are on " + names(good);
        if (entry.mismatch() != null) {
            return new CopyState("degraded", entry.mismatch() + ": see 'stardust cluster check'");
        }
        if (clusterState.hosts().size() == 1) {
            return new CopyState("single", hosts + ", the cluster's only host");
        }
        List<String> stalled = entry.stalled().stream().filter(good::contains).toList();
        if (!stalled.isEmpty()) {
            return new CopyState(
                    "degraded", hosts + "; further flushes wait for: " + names(stalled) + fullDisks(stalled));
        }
        if (good.size() >= StandbyPlan.wantedCopies(clusterState)) {
            return new CopyState("healthy", hosts);
        }
        return incomplete(
                hosts + (good.size() < entry.minCopies() ? ", and further flushes wait for a second host" : ""));
    }

    private CopyState incomplete(String good) {
        List<Copy> copies = entry.copies().stream()
                .filter(copy -> clusterState.hosts().containsKey(copy.host()))
                .toList();
        List<String> down = copies.stream()
                .map(Copy::host)
                .filter(host -> !clusterState.living().contains(host))
                .toList();
        List<String> behind = copies.stream()
                .filter(copy -> !copy.inSync() && !down.contains(copy.host()))
                .map(Copy::host)
                .toList();
        if (!down.isEmpty()) {
            return new CopyState("degraded", good + "; down: " + names(down));
        }
        if (!behind.isEmpty()) {
            boolean firstCopy = copies.stream().noneMatch(copy -> copy.state() == MirrorEntry.State.STALE);
            String full = fullDisks(behind);
            return new CopyState(
                    firstCopy && full.isEmpty() ? "syncing" : "degraded",
                    good + "; catching up: " + names(behind) + full);
        }
        long usable = clusterState.living().stream()
                .filter(host -> !clusterState.full().contains(host))
                .count();
        return usable > copies.size()
                ? new CopyState("syncing", good + "; another host is about to get a copy")
                : new CopyState("degraded", good + "; every other host is down or full");
    }

    private String fullDisks(List<String> hosts) {
        List<String> full = hosts.stream().filter(clusterState.full()::contains).toList();
        return full.isEmpty() ? "" : "; disk full: " + names(full);
    }

    private String names(List<String> hosts) {
        return hosts.stream().map(clusterState::hostName).sorted().collect(Collectors.joining(", "));
    }
}
