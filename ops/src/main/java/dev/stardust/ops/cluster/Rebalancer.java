package dev.stardust.ops.cluster;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.migration.core.Terms;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Upkeep.Shift;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.vm.MigrationService;
import dev.stardust.ops.vm.VmService;
import dev.stardust.scheduler.actor.Balance;
import dev.stardust.scheduler.actor.Reasons;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.Picture;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Explains the placement of VMs, and migrates VMs to balance the hosts. */
public record Rebalancer(Supplier<Member> node, VmService vms, MigrationService migrations) {
    /** The limit for one request. */
    private static final int MAX_MOVES = 100;

    public CompletionStage<Upkeep.Explanation> explain(String name) {
        Member member = node.get();
        return vms.get(name).thenApply(details -> {
            Vms.Vm vm = details.vm();
            Picture picture = member.catalog().now();
            picture.placed(name);
            Reasons reasons = new Reasons(picture, name);
            return new Upkeep.Explanation(
                    name,
                    vm.state() + (vm.reason().isEmpty() ? "" : ": " + vm.reason()),
                    vm.host(),
                    reasons.where() + reasons.trouble(),
                    picture.vms().get(name).ruled().restartWords(),
                    reasons.death(member.registry().voters().size(), Instant.now()),
                    reasons.balance(),
                    reasons.hosts());
        });
    }

    public CompletionStage<Upkeep.Balance> balance(boolean breaks) {
        Member member = node.get();
        return member.catalog()
                .current()
                .thenComposeAsync(
                        picture -> new Balance(member.hostDesk())
                                .propose(picture, new Balance.Choice(Long.MIN_VALUE, breaks, Set.of()), MAX_MOVES)
                                .thenApply(proposal -> new Upkeep.Balance(
                                        ClusterSetting.REBALANCE.isOn(picture),
                                        proposal.moves().stream()
                                                .map(step -> new Shift(
                                                        step.vm(),
                                                        picture.hostName(step.from()),
                                                        picture.hostName(step.to()),
                                                        step.bytes(),
                                                        step.why(),
                                                        null))
                                                .toList(),
                                        proposal.staying())),
                        member.blocking());
    }

    /** Migrates the VMs that {@link #balance} proposes, one at a time. */
    public CompletionStage<Upkeep.Balance> rebalance(boolean breaks, Job job) {
        return balance(breaks).thenCompose(plan -> move(plan, new ArrayList<>(), job));
    }

    private CompletionStage<Upkeep.Balance> move(Upkeep.Balance plan, List<Shift> made, Job job) {
        Upkeep.Balance soFar = new Upkeep.Balance(plan.automatic(), List.copyOf(made), plan.staying());
        job.partial(soFar);
        if (made.size() == plan.moves().size()) {
            return CompletableFuture.completedStage(soFar);
        }
        Shift next = plan.moves().get(made.size());
        return migrations
                .migrate(next.name(), next.to(), "for balance: " + next.why(), Terms.USUAL, new Job(""))
                .handle((moved, failure) -> made.add(new Shift(
                        next.name(),
                        next.from(),
                        next.to(),
                        next.bytes(),
                        next.why(),
                        failure == null ? null : Causes.text(failure))))
                .thenCompose(noted -> move(plan, made, job));
    }
}
