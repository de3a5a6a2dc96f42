package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.placement.Decision;
import dev.stardust.scheduler.placement.Demand;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.Placer;
import dev.stardust.scheduler.placement.RebalancePlan;
import dev.stardust.scheduler.placement.RebalancePlan.Candidate;
import dev.stardust.vm.actor.DeviceReports;
import dev.stardust.vm.actor.GuestRequest;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.network.PublishedPort;
import java.time.Duration;
import java.util.ArrayList;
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
public record Balance(HostDesk hosts) {
    private static final Duration MEASURE_TIMEOUT = Duration.ofSeconds(5);

    /** The maximum number of VMs that are measured for one plan. */
    private static final int MAX_MEASURED = 200;

    /**
     * The proposed migrations.
     *
     * @param staying by VM name, why other VMs on the overloaded hosts are not migrated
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
    public static Optional<String> fixedBy(Picture picture, VmEntry vm) {
        try {
            vm.spec().requireSavable();
        } catch (ClusterException e) {
            return Optional.of(e.getMessage());
        }
        if (!vm.spec().extras().volumes().isEmpty()) {
            return Optional.of("it has volumes, which are migrated only on request");
        }
        if (vm.ruled().stays()) {
            return Optional.of("it has 'rebalance: false'");
        }
        if (vm.host() != null && !vm.host().isEmpty()) {
            return Optional.of("it was started with --host");
        }
        return Optional.ofNullable(vm.ruled().with())
                .filter(picture.vms()::containsKey)
                .map(other -> "it is configured to run on the same host as " + other);
    }

    /**
     * Proposes up to {@code most} migrations. Queries hosts only if the cluster state suggests that a migration would
     * help.
     */
    public CompletionStage<Proposal> propose(Picture picture, Choice choice, int most) {
        return propose(picture, HostView.of(picture), choice, most);
    }

    /** Proposes only migrations between these hosts. */
    CompletionStage<Proposal> propose(Picture picture, List<HostView> all, Choice choice, int most) {
        boolean packs = ClusterSetting.REBALANCE.in(picture).equals("pack");
        Set<String> wantedBeside = picture.vms().values().stream()
                .map(vm -> vm.ruled().with())
                .filter(Objects::nonNull)
                .collect(Collectors.toSet());
        Map<String, Candidate> guessed = new TreeMap<>();
        picture.vms().forEach((name, vm) -> {
            if (picture.placements().containsKey(name) && picture.goingTo(name).isEmpty()) {
                guessed.put(
                        name,
                        new Candidate(
                                Demand.leaving(picture, vm, vm.spec().needs()),
                                picture.placed(name).host(),
                                0));
            }
        });
        List<Candidate> free = guessed.values().stream()
                .filter(guess ->
                        fixedBy(picture, picture.vms().get(guess.demand().vm())).isEmpty())
                .toList();
        // Plan with all VMs, to report why some stay. Also plan with only the movable VMs, so that the others do not
        // use up the limit.
        Set<String> sources = Stream.of(List.copyOf(guessed.values()), free)
                .flatMap(some -> RebalancePlan.of(all, some, Math.max(most, all.size()), packs).stream())
                .map(RebalancePlan.Step::from)
                .collect(Collectors.toCollection(HashSet::new));
        // The plans above may have used up their limit on VMs that turn out to be unable to move.
        all.stream()
                .filter(host -> all.size() > 1 && RebalancePlan.mayGiveUpVms(host, packs))
                .forEach(host -> sources.add(host.id()));
        Map<String, String> staying = new ConcurrentSkipListMap<>();
        Map<String, Candidate> measured = new ConcurrentSkipListMap<>();
        List<CompletableFuture<?>> asked = new ArrayList<>();
        guessed.forEach((name, guess) -> {
            if (sources.contains(guess.host()) && !choice.spared().contains(name) && asked.size() < MAX_MEASURED) {
                VmEntry vm = picture.vms().get(name);
                fixedBy(picture, vm)
                        .or(() -> Optional.of("another VM is configured to run on the same host as this one")
                                .filter(why -> wantedBeside.contains(name)))
                        .ifPresentOrElse(
                                why -> staying.put(name, why),
                                () -> asked.add(measure(picture, vm, guess.host(), choice)
                                        .handle((found, failure) -> failure == null
                                                ? measured.put(name, found)
                                                : staying.put(name, Causes.text(failure)))
                                        .toCompletableFuture()));
            }
        });
        return CompletableFuture.allOf(asked.toArray(CompletableFuture[]::new))
                .thenApply(done ->
                        new Proposal(RebalancePlan.of(all, List.copyOf(measured.values()), most, packs), staying));
    }

    /** Returns the host that a VM can migrate to unnoticed, or fails with the reason. Internal: not part of the supported API. */
    public CompletionStage<String> otherHost(Picture picture, String name) {
        String host = picture.placed(name).host();
        VmEntry vm = picture.vms().get(name);
        Placer others = new Placer(HostView.of(picture).stream()
                .filter(view -> !view.id().equals(host))
                .toList());
        Optional<String> fixed = fixedBy(picture, vm);
        if (fixed.isPresent()
                || picture.vms().values().stream()
                        .anyMatch(other -> name.equals(other.ruled().with()))) {
            return CompletableFuture.failedStage(stays(fixed.orElse("another VM must run on its host")));
        }
        return measure(picture, vm, host, new Choice(0, false, Set.of())).thenApply(candidate -> {
            if (others.place(candidate.demand()) instanceof Decision.Placed placed) {
                return placed.hostId();
            }
            throw stays("no other host can take it");
        });
    }

    /** Measures a VM. If the VM cannot be migrated now, the stage fails with the reason. */
    private CompletionStage<Candidate> measure(Picture picture, VmEntry vm, String host, Choice choice) {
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
                            told -> new GuestRequest.LookAtDevices(name, told))
                    .thenApply(devices -> {
                        if (!nat.isEmpty() && !devices.hasNoConnections()) {
                            throw stays("it may have network connections that a migration would break");
                        }
                        return new Candidate(
                                Demand.leaving(picture, vm, view.hypervisorName()),
                                host,
                                devices.ownBytes(),
                                choice.settledMs() > 0 && Rebalancer.hasMovedRecently(picture, name));
                    });
        });
    }

    private static ClusterException stays(String why) {
        return new ClusterException(ErrorCode.REFUSED, why);
    }
}
