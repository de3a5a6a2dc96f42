package dev.stardust.scheduler.move;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.placement.Decision;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.MoveCost;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.scheduler.placement.PlacementRequest;
import dev.stardust.scheduler.placement.Placer;
import dev.stardust.scheduler.placement.RebalancePlan;
import dev.stardust.scheduler.placement.RebalancePlan.Candidate;
import dev.stardust.scheduler.placement.ZoneCounts;
import dev.stardust.vm.host.DeviceReports;
import dev.stardust.vm.host.GuestRequest;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Plans a rebalance. It collects the input of {@link RebalancePlan}: which VMs may be migrated, and how much data each
 * migration would send.
 */
public record RebalancePlanner(HostClient hosts) {
    private static final Duration MEASURE_TIMEOUT = Duration.ofSeconds(5);

    /** The maximum number of VMs that are measured for one plan. */
    private static final int MAX_MEASURED = 200;

    /**
     * The proposed migrations.
     *
     * @param staying by VM name, why other VMs are not migrated despite their host's load or their placement rules
     */
    public record Proposal(List<RebalancePlan.Step> moves, Map<String, String> staying) {}

    /**
     * The criteria for VMs that may be migrated.
     *
     * @param settledMs how long a VM must have run on its host
     * @param breaks whether a migration may break network connections
     * @param spared the VMs to skip this time
     */
    public record Choice(long settledMs, boolean breaks, Set<String> spared) {}

    /** Returns why rebalancing never migrates a VM, or empty if it may. */
    public static Optional<String> fixedBy(ClusterState state, VmEntry vm) {
        Optional<String> notLive = state.whyNotLive(vm.spec().name());
        if (notLive.isPresent()) {
            return notLive;
        }
        if (vm.ruled().stays()) {
            return Optional.of("it has 'rebalance: false'");
        }
        if (vm.host() != null && !vm.host().isEmpty()) {
            return Optional.of("it was started with --host");
        }
        return Optional.ofNullable(vm.ruled().with())
                .filter(state.vms()::containsKey)
                .map(other -> "it is configured to run on the same host as " + other);
    }

    /** Like {@link #fixedBy(ClusterState, VmEntry)}, but also considers the VMs that share its volumes and would move with it. */
    static Optional<String> fixedBy(ClusterState state, String name) {
        for (String member : MovePlan.sharingVolumes(state, name)) {
            Optional<String> why = state.isOn(member, state.placed(name).host())
                    ? fixedBy(state, state.vms().get(member))
                    : Optional.of("it is on another host until an unfinished move has ended");
            if (why.isPresent()) {
                return why.map(text -> ofMember(name, member, text));
            }
        }
        return Optional.empty();
    }

    private static String ofMember(String name, String member, String why) {
        return member.equals(name) ? why : "it shares a volume with " + member + ", which stays: " + why;
    }

    /**
     * Proposes up to {@code most} migrations. Queries hosts only if the cluster state suggests that a migration would
     * help.
     */
    public CompletionStage<Proposal> propose(ClusterState state, Choice choice, int most) {
        return propose(state, Set.of(), choice, most, true);
    }

    /**
     * Proposes only migrations that involve none of the {@code busy} hosts.
     *
     * @param explainsBlocked whether to report the moves that no host can take, which needs another pass over all VMs
     */
    CompletionStage<Proposal> propose(
            ClusterState state, Set<String> busy, Choice choice, int most, boolean explainsBlocked) {
        boolean packs = ClusterSetting.REBALANCE.in(state).equals("pack");
        List<HostView> everywhere = HostView.of(state);
        ZoneCounts zones = ZoneCounts.of(everywhere);
        List<HostView> all =
                everywhere.stream().filter(host -> !busy.contains(host.id())).toList();
        Set<String> wantedBeside = state.vms().values().stream()
                .map(vm -> vm.ruled().with())
                .filter(Objects::nonNull)
                .collect(Collectors.toSet());
        Map<String, Candidate> guessed = new TreeMap<>();
        state.vms().forEach((name, vm) -> {
            if (state.placements().containsKey(name) && state.goingTo(name).isEmpty()) {
                guessed.put(
                        name,
                        new Candidate(
                                PlacementRequest.leaving(state, vm, vm.spec().needs()),
                                state.placed(name).host(),
                                0));
            }
        });
        List<Candidate> free = guessed.values().stream()
                .filter(guess ->
                        fixedBy(state, state.vms().get(guess.demand().vm())).isEmpty())
                .toList();
        // Plan with all VMs, to report why some stay. Also plan with only the movable VMs, so that the others do not
        // use up the limit.
        Set<String> sources = Stream.of(List.copyOf(guessed.values()), free)
                .flatMap(some -> RebalancePlan.of(all, zones, some, Math.max(most, all.size()), packs).stream())
                .map(RebalancePlan.Step::from)
                .collect(Collectors.toCollection(HashSet::new));
        // The plans above may have used up their limit on VMs that turn out to be unable to move.
        all.stream()
                .filter(host -> all.size() > 1 && RebalancePlan.mayGiveUpVms(host, packs))
                .forEach(host -> sources.add(host.id()));
        Map<String, String> staying = new ConcurrentSkipListMap<>();
        Map<String, Candidate> measured = new ConcurrentSkipListMap<>();
        List<CompletableFuture<?>> asked = new ArrayList<>();
        Set<String> seen = new HashSet<>(choice.spared());
        guessed.forEach((name, guess) -> {
            if (!sources.contains(guess.host()) || seen.contains(name) || asked.size() >= MAX_MEASURED) {
                return;
            }
            List<String> group = MovePlan.sharingVolumes(state, name);
            seen.addAll(group);
            fixedBy(state, name)
                    .or(() -> Optional.of("another VM is configured to run on the same host as this one")
                            .filter(why -> !Collections.disjoint(wantedBeside, group)))
                    .ifPresentOrElse(
                            why -> staying.put(name, why),
                            () -> asked.add(measureTogether(state, everywhere, group, choice)
                                    .handle((found, failure) -> failure == null
                                            ? measured.put(name, found)
                                            : staying.put(name, Causes.text(failure)))));
        });
        return CompletableFuture.allOf(asked.toArray(CompletableFuture[]::new)).thenApply(done -> {
            List<RebalancePlan.Step> moves = RebalancePlan.of(all, zones, List.copyOf(measured.values()), most, packs);
            if (!explainsBlocked) {
                return new Proposal(moves, staying);
            }
            // A measured candidate stands for all VMs that share its volumes.
            measured.keySet()
                    .forEach(name -> MovePlan.sharingVolumes(state, name).forEach(guessed::remove));
            guessed.putAll(measured);
            RebalancePlan.blocked(all, zones, guessed, moves)
                    .forEach((name, why) ->
                            staying.putIfAbsent(name, fixedBy(state, name).orElse(why)));
            return new Proposal(moves, staying);
        });
    }

    /** Measures VMs that share volumes as one candidate, which has the name of the first. */
    private CompletableFuture<Candidate> measureTogether(
            ClusterState state, List<HostView> all, List<String> group, Choice choice) {
        String host = state.placed(group.get(0)).host();
        List<CompletableFuture<Candidate>> asked = group.stream()
                .map(member -> measure(state, state.vms().get(member), host, choice)
                        .exceptionally(failure -> {
                            throw stays(ofMember(group.get(0), member, Causes.text(failure)));
                        })
                        .toCompletableFuture())
                .toList();
        return CompletableFuture.allOf(asked.toArray(CompletableFuture[]::new)).thenApply(done -> {
            List<Candidate> each = asked.stream().map(CompletableFuture::join).toList();
            return new Candidate(
                    MovePlan.leavingTogether(
                            all, each.stream().map(Candidate::demand).toList()),
                    host,
                    each.stream().mapToLong(Candidate::bytes).sum(),
                    each.stream().anyMatch(Candidate::movedRecently),
                    target -> each.stream()
                            .mapToLong(vm -> vm.bytesTo().applyAsLong(target))
                            .sum(),
                    each.size());
        });
    }

    /** Returns the host that a VM can migrate to unnoticed, or fails with the reason. */
    public CompletionStage<String> otherHost(ClusterState state, String name) {
        String host = state.placed(name).host();
        VmEntry vm = state.vms().get(name);
        Placer others = new Placer(HostView.of(state).stream()
                .filter(view -> !view.id().equals(host))
                .toList());
        Optional<String> fixed = fixedBy(state, vm).or(() -> Optional.of("it shares a volume, or has a read-only one")
                .filter(why -> MovePlan.takesSteps(state, name)));
        if (fixed.isPresent()
                || state.vms().values().stream()
                        .anyMatch(other -> name.equals(other.ruled().with()))) {
            return CompletableFuture.failedStage(stays(fixed.orElse("another VM must run on its host")));
        }
        return measure(state, vm, host, new Choice(0, false, Set.of())).thenApply(candidate -> {
            if (others.place(candidate.demand()) instanceof Decision.Placed placed) {
                return placed.hostId();
            }
            throw stays("no other host can take it");
        });
    }

    /** Measures a VM. If the VM cannot be migrated now, the stage fails with the reason. */
    private CompletionStage<Candidate> measure(ClusterState state, VmEntry vm, String host, Choice choice) {
        String name = vm.spec().name();
        return hosts.look(host, name).thenCompose(seen -> {
            VmView view = seen.filter(one -> one.in(VmState.RUNNING)).orElseThrow(() -> stays("it is not running"));
            if (System.currentTimeMillis() - view.sinceMs() < choice.settledMs()) {
                throw stays("it started on its host only recently");
            }
            List<ResolvedSpec.Nic> nat = vm.spec().networks().stream()
                    .filter(nic -> nic.usesNat() && !choice.breaks())
                    .toList();
            boolean hostMode = !choice.breaks()
                    && vm.spec().clusterInterface().stream()
                            .flatMap(cluster -> cluster.ports().stream())
                            .anyMatch(PublishedPort::hostMode);
            if (hostMode || nat.stream().anyMatch(nic -> !nic.ports().isEmpty())) {
                throw stays("it publishes ports on its host");
            }
            return hosts.<DeviceReports>ask(
                            host,
                            MEASURE_TIMEOUT,
                            "measuring the memory use of VM " + name,
                            told -> new GuestRequest.GetDevices(name, told))
                    .thenApply(devices -> {
                        if (!nat.isEmpty() && !devices.hasNoConnections()) {
                            throw stays("it may have network connections that a migration would break");
                        }
                        long bytes = devices.diskBytes()
                                + state.find(Kind.MEMORY_USE, host)
                                        .map(use -> use.largestMib().get(name))
                                        .map(mib -> (long) mib << 20)
                                        .orElseGet(devices::memoryBytes);
                        return new Candidate(
                                PlacementRequest.leaving(state, vm, "").migrating(state, view),
                                host,
                                bytes,
                                choice.settledMs() > 0 && Rebalancer.hasMovedRecently(state, name),
                                MoveCost.of(state, vm, bytes, System.currentTimeMillis()),
                                1);
                    });
        });
    }

    private static ClusterException stays(String why) {
        return new ClusterException(ErrorCode.REFUSED, why);
    }
}
