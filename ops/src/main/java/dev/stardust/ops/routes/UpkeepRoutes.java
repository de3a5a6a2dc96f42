package dev.stardust.ops.routes;

import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.migration.core.Terms;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Upkeep.Setting;
import dev.stardust.ops.resource.Upkeep.Shift;
import dev.stardust.ops.resource.Vms;
import dev.stardust.scheduler.actor.Balance;
import dev.stardust.scheduler.actor.Reasons;
import dev.stardust.scheduler.collect.Collector;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.CpuBaseline;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.HostLabels;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.spec.Rules;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Handles the API requests for cluster maintenance: placement explanations, rebalancing, garbage collection, settings
 * and host labels.
 */
final class UpkeepRoutes {
    /** The limit for one request. */
    private static final int MAX_MOVES = 100;

    private final Supplier<Member> node;
    private final VmRoutes vms;
    private final MigrationRoutes migrations;
    private final AsyncPermits prunes = new AsyncPermits(1);

    UpkeepRoutes(Supplier<Member> node, VmRoutes vms, MigrationRoutes migrations) {
        this.node = node;
        this.vms = vms;
        this.migrations = migrations;
    }

    void addTo(Routes routes) {
        UsageRoutes.addTo(routes, node);
        routes.on(Upkeep.EXPLAIN, call -> explain(call.word("vm")))
                .on(Upkeep.BALANCE, call -> balance(call.is("force")))
                .on(Upkeep.REBALANCE, call -> balance(call.is("force"))
                        .thenCompose(plan -> move(plan, new ArrayList<>(), call.job())))
                .on(Upkeep.PRUNE, call -> prune(call.is("boots")))
                .on(Upkeep.SETTINGS, call -> settings())
                .on(
                        Upkeep.SET,
                        call -> set(
                                ClusterSetting.named(call.word("setting")),
                                call.body().value()))
                .on(
                        Upkeep.LABEL,
                        call -> label(
                                call.word("host"),
                                Objects.requireNonNullElse(call.body().labels(), Map.of())));
    }

    private CompletionStage<Upkeep.Explanation> explain(String name) {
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

    private CompletionStage<Upkeep.Balance> balance(boolean breaks) {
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

    private CompletionStage<Upkeep.Freed> prune(boolean boots) {
        Member member = node.get();
        return prunes.run(() -> member.catalog()
                .change("preparing garbage collection", picture -> {
                    Collector.requireAll(picture); // Before any cached boot is deleted.
                    return new Change<>(
                            List.of(),
                            picture.all(Kind.BOOTS).keySet().stream()
                                    .filter(key -> boots)
                                    .map(Kind.BOOTS::delete)
                                    .toList(),
                            null);
                })
                .thenApplyAsync(
                        forgotten -> new Upkeep.Freed(
                                member.keepers().collector().collect(0),
                                member.buckets().versioned().stream()
                                        .map(bucket -> "no space was freed in " + bucket
                                                + ": the bucket is versioned, so it keeps deleted objects."
                                                + " Add a lifecycle rule that expires noncurrent versions")
                                        .toList()),
                        task -> Daemons.named("prune").newThread(task).start()));
    }

    private CompletionStage<Setting[]> settings() {
        return node.get().catalog().shown().thenApply(picture -> Stream.of(ClusterSetting.values())
                .map(setting -> new Setting(setting.label(), setting.in(picture)))
                .toArray(Setting[]::new));
    }

    private CompletionStage<Setting> set(ClusterSetting setting, String value) {
        Op write = setting.set(value);
        if ((setting == ClusterSetting.OVERCOMMIT || setting == ClusterSetting.KSM) && value.equals("on")) {
            node.get().catalog().now().requireLevel(HostEntry.DENSITY_LEVEL);
        }
        return node.get()
                .catalog()
                .change(
                        "setting " + setting.label(),
                        picture -> new Change<>(
                                List.of(),
                                List.of(write),
                                new Setting(
                                        setting.label(),
                                        value,
                                        setting == ClusterSetting.CPU_BASELINE
                                                ? CpuBaseline.warning(value, picture)
                                                        .orElse(null)
                                                : null)));
    }

    private CompletionStage<Upkeep.Labels> label(String name, Map<String, String> changes) {
        return node.get().catalog().change("labelling host " + name, picture -> {
            String host = picture.hostNamed(name);
            Map<String, String> labels = new TreeMap<>(
                    picture.find(Kind.LABELS, host).map(HostLabels::labels).orElse(Map.of()));
            changes.forEach((key, text) -> {
                if (text == null || text.isEmpty()) {
                    labels.remove(key);
                } else if (Rules.LABEL.matcher(key).matches()
                        && Rules.LABEL.matcher(text).matches()) {
                    labels.put(key, text);
                } else {
                    throw new ClusterException(ErrorCode.USAGE, Rules.LABEL_RULE);
                }
            });
            if (labels.size() > Rules.MOST_LABELS) {
                throw new ClusterException(ErrorCode.USAGE, "a host can have at most " + Rules.MOST_LABELS + " labels");
            }
            return new Change<>(
                    List.of(picture.unchanged(Kind.LABELS, host)),
                    changes.isEmpty() ? List.of() : List.of(Kind.LABELS.put(host, new HostLabels(labels))),
                    new Upkeep.Labels(labels));
        });
    }
}
