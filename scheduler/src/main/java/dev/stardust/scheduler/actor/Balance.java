package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.placement.Demand;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.RebalancePlan;
import dev.stardust.scheduler.placement.RebalancePlan.Candidate;
import dev.stardust.vm.actor.DeviceReports;
import dev.stardust.vm.actor.GuestRequest;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import java.time.Duration;
import java.util.ArrayList;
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

/** Finds out what {@link RebalancePlan} needs: which VMs may move, and what of each is its own. */
public record Balance(HostDesk hosts) {
    private static final Duration LOOK_TIMEOUT = Duration.ofSeconds(5);

    /** So many VMs are measured for one plan. */
    private static final int MOST_MEASURED = 200;

    /**
     * What is to be done.
     *
     * @param staying why other VMs of the hosts that should give some away do not move, by their names
     */
    public record Proposal(List<RebalancePlan.Step> moves, Map<String, String> staying) {}

    /**
     * Which VMs are wanted.
     *
     * @param settledMs how long one must have run on its host
     * @param breaks whether connections may break
     * @param spared those that are left alone for now
     */
    public record Choice(long settledMs, boolean breaks, Set<String> spared) {}

    /** Why a VM is never moved for balance; empty if it may be. */
    public static Optional<String> fixedBy(Picture picture, VmEntry vm) {
        try {
            vm.spec().requireSavable();
        } catch (ClusterException e) {
            return Optional.of(e.getMessage());
        }
        if (!vm.spec().extras().volumes().isEmpty()) {
            return Optional.of("it has volumes, which move only when asked");
        }
        if (vm.ruled().stays()) {
            return Optional.of("it has 'rebalance: false'");
        }
        if (vm.host() != null && !vm.host().isEmpty()) {
            return Optional.of("it was started with --host");
        }
        return Optional.ofNullable(vm.ruled().with())
                .filter(picture.vms()::containsKey)
                .map(other -> "it is to be with " + other);
    }

    /** At most so many moves. Asks hosts only if the registry alone shows that some are of use. */
    public CompletionStage<Proposal> propose(Picture picture, Choice choice, int most) {
        List<HostView> all = HostView.of(picture);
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
                                Demand.of(picture, vm, vm.spec().needs()),
                                picture.placed(name).host(),
                                (long) vm.spec().memoryMib() << 20));
            }
        });
        List<Candidate> free = guessed.values().stream()
                .filter(guess ->
                        fixedBy(picture, picture.vms().get(guess.demand().vm())).isEmpty())
                .toList();
        // By all, to tell why some stay; by those that may move, so that the others do not take all turns.
        Set<String> sources = Stream.of(List.copyOf(guessed.values()), free)
                .flatMap(some -> RebalancePlan.of(all, some, Math.max(most, all.size())).stream())
                .map(RebalancePlan.Step::from)
                .collect(Collectors.toSet());
        Map<String, String> staying = new ConcurrentSkipListMap<>();
        Map<String, Candidate> measured = new ConcurrentSkipListMap<>();
        List<CompletableFuture<?>> asked = new ArrayList<>();
        guessed.forEach((name, guess) -> {
            if (sources.contains(guess.host()) && !choice.spared().contains(name) && asked.size() < MOST_MEASURED) {
                VmEntry vm = picture.vms().get(name);
                fixedBy(picture, vm)
                        .or(() -> Optional.of("another VM is to be with it").filter(why -> wantedBeside.contains(name)))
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
                .thenApply(done -> new Proposal(RebalancePlan.of(all, List.copyOf(measured.values()), most), staying));
    }

    /** Fails with why it stays for now. */
    private CompletionStage<Candidate> measure(Picture picture, VmEntry vm, String host, Choice choice) {
        String name = vm.spec().name();
        return hosts.look(host, name).thenCompose(seen -> {
            VmView view = seen.filter(one -> one.in(VmState.RUNNING)).orElseThrow(() -> stays("it does not run"));
            if (System.currentTimeMillis() - view.sinceMs() < choice.settledMs()) {
                throw stays("it has not been there for long");
            }
            List<ResolvedSpec.Nic> nat = vm.spec().networks().stream()
                    .filter(nic -> nic.bridge() == null && !choice.breaks())
                    .toList();
            if (nat.stream().anyMatch(nic -> !nic.ports().isEmpty())) {
                throw stays("it is reached at ports of its host");
            }
            return hosts.<DeviceReports>ask(
                            host, LOOK_TIMEOUT, "measuring " + name, told -> new GuestRequest.LookAtDevices(name, told))
                    .thenApply(devices -> {
                        if (!nat.isEmpty() && !devices.hasNoConnections()) {
                            throw stays("it may have connections that a move would break");
                        }
                        return new Candidate(
                                Demand.of(picture, vm, view.hypervisor().split("/", 2)[0]), host, devices.ownBytes());
                    });
        });
    }

    private static ClusterException stays(String why) {
        return new ClusterException(ErrorCode.REFUSED, why);
    }
}
