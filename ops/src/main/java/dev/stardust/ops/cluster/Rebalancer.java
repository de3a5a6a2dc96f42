package dev.stardust.ops.cluster;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Upkeep.Shift;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.vm.MigrationService;
import dev.stardust.ops.vm.VmService;
import dev.stardust.ops.volume.MirrorState;
import dev.stardust.scheduler.actor.Balance;
import dev.stardust.scheduler.actor.Reasons;
import dev.stardust.scheduler.move.ChosenMove;
import dev.stardust.scheduler.placement.RebalancePlan;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.Picture;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Explains the placement of VMs, and migrates VMs to balance the hosts. */
public record Rebalancer(
        Supplier<Catalog> catalog,
        Supplier<RaftRegistry> registry,
        Supplier<HostDesk> hostDesk,
        Supplier<FileExecutor> io,
        VmService vms,
        MigrationService migrations) {
    /** The limit for one request. */
    private static final int MAX_MOVES = 100;

    public CompletionStage<Upkeep.Explanation> explain(String name) {
        Catalog catalog = this.catalog.get();
        RaftRegistry registry = this.registry.get();
        return vms.get(name).thenApply(details -> {
            Vms.Vm vm = details.vm();
            Picture picture = catalog.now();
            picture.placed(name);
            Reasons reasons = new Reasons(picture, name);
            return new Upkeep.Explanation(
                    name,
                    vm.state() + (vm.reason().isEmpty() ? "" : ": " + vm.reason()),
                    vm.host(),
                    reasons.where() + reasons.trouble(),
                    picture.vms().get(name).ruled().restartWords(),
                    reasons.death(registry.voters().size(), Instant.now()) + MirrorState.ofDisks(picture, name),
                    reasons.balance(),
                    reasons.hosts());
        });
    }

    public CompletionStage<Upkeep.Balance> balance(boolean breaks) {
        return propose(breaks)
                .thenApply(plan -> plan.view(plan.proposal().moves().stream()
                        .map(step -> plan.shift(step, null))
                        .toList()));
    }

    /** Migrates the VMs that {@link #balance} proposes, one at a time. */
    public CompletionStage<Upkeep.Balance> rebalance(boolean breaks, Job job) {
        return propose(breaks).thenCompose(plan -> {
            List<RebalancePlan.Step> steps = plan.proposal().moves();
            List<ChosenMove> moves = steps.stream()
                    .map(step -> ChosenMove.toRebalance(plan.picture(), step, false))
                    .toList();
            List<Shift> ended = new ArrayList<>();
            job.partial(plan.view(ended));
            return migrations
                    .executor()
                    .runAll(plan.picture(), moves, (move, failure) -> {
                        ended.add(plan.shift(steps.get(ended.size()), failure));
                        job.partial(plan.view(ended));
                    })
                    .thenApply(done -> plan.view(ended));
        });
    }

    private CompletionStage<Plan> propose(boolean breaks) {
        HostDesk hostDesk = this.hostDesk.get();
        FileExecutor io = this.io.get();
        return catalog.get()
                .current()
                .thenComposeAsync(
                        picture -> new Balance(hostDesk)
                                .propose(picture, new Balance.Choice(Long.MIN_VALUE, breaks, Set.of()), MAX_MOVES)
                                .thenApply(proposal -> Plan.of(picture, proposal)),
                        io);
    }

    private record Plan(Picture picture, Balance.Proposal proposal, Map<String, String> moving) {
        static Plan of(Picture picture, Balance.Proposal proposal) {
            Map<String, String> moving = new TreeMap<>();
            for (String vm : picture.vms().keySet()) {
                picture.goingTo(vm).ifPresent(host -> moving.put(vm, picture.hostName(host)));
            }
            return new Plan(picture, proposal, moving);
        }

        Shift shift(RebalancePlan.Step step, Throwable failure) {
            return new Shift(
                    step.vm(),
                    picture.hostName(step.from()),
                    picture.hostName(step.to()),
                    step.bytes(),
                    step.why(),
                    failure == null ? null : Causes.text(failure));
        }

        Upkeep.Balance view(List<Shift> moves) {
            return new Upkeep.Balance(
                    ClusterSetting.REBALANCE.isOn(picture), List.copyOf(moves), proposal.staying(), moving);
        }
    }
}
