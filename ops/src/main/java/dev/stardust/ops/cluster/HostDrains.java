package dev.stardust.ops.cluster;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes.Drain;
import dev.stardust.ops.resource.Nodes.Leaving;
import dev.stardust.ops.vm.MigrationClient;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** Starts, describes and cancels the drains of hosts. */
public record HostDrains(Supplier<Member> node) {
    /** A repeated request without a deadline keeps the existing deadline. */
    public CompletionStage<Drain> drain(String name, Integer seconds) {

        return node.get()
                .catalog()
                .change("draining " + name, picture -> {
                    String host = picture.hostNamed(name);
                    picture.requireUpgraded();
                    DrainEntry drain = seconds == null
                            ? picture.find(Kind.DRAINS, host).orElse(new DrainEntry(null))
                            : new DrainEntry(System.currentTimeMillis() + TimeUnit.SECONDS.toMillis(seconds));
                    return new Change<>(
                            List.of(picture.unchanged(Kind.HOSTS, host), picture.unchanged(Kind.DRAINS, host)),
                            List.of(Kind.DRAINS.put(host, drain)),
                            name);
                })
                .thenCompose(this::draining);
    }

    public CompletionStage<Named> ready(String name) {
        return node.get()
                .catalog()
                .change(
                        "cancelling the drain of " + name,
                        picture -> new Change<>(
                                List.of(), List.of(Kind.DRAINS.delete(picture.hostNamed(name))), new Named(name)));
    }

    public CompletionStage<Drain> draining(String name) {
        Member member = node.get();
        return member.catalog().current().thenCompose(picture -> {
            String host = picture.hostNamed(name);
            Long stopAtMs = picture.find(Kind.DRAINS, host)
                    .orElseThrow(() -> new ClusterException(
                            ErrorCode.NOT_FOUND,
                            "host " + name + " is not being drained: run 'stardust drain " + name
                                    + "' to start a drain"))
                    .stopAtMs();
            String deadline =
                    stopAtMs == null ? null : Instant.ofEpochMilli(stopAtMs).toString();
            if (!picture.living().contains(host)) {
                return CompletableFuture.completedStage(
                        new Drain(picture.hostName(host), deadline, stranded(picture, host)));
            }
            return member.hostDesk()
                    .look(host)
                    .exceptionally(silent -> Map.of())
                    .thenCompose(views -> {
                        List<CompletableFuture<Leaving>> vms =
                                DrainPlan.of(picture, host, views, System.currentTimeMillis()).stream()
                                        .map(step -> describe(picture, host, step, views.get(step.vm())))
                                        .toList();
                        return CompletableFuture.allOf(vms.toArray(CompletableFuture[]::new))
                                .thenApply(done -> new Drain(
                                        picture.hostName(host),
                                        deadline,
                                        vms.stream()
                                                .map(CompletableFuture::join)
                                                .toList()));
                    });
        });
    }

    /** The VMs of a drained host whose node is down. */
    private static List<Leaving> stranded(Picture picture, String host) {
        String why = "host " + picture.hostName(host) + " "
                + picture.stateOf(host).words() + ", so the drain begins when it is back";
        return picture.placements().entrySet().stream()
                .filter(placed -> placed.getValue().host().equals(host))
                .map(placed -> new Leaving(placed.getKey(), "stays", "", why))
                .toList();
    }

    /** Only the source host knows why a migration failed. */
    private CompletableFuture<Leaving> describe(Picture picture, String host, DrainPlan.Step step, VmView view) {
        boolean waitsToMigrate = step.fate() == DrainPlan.Fate.QUEUED
                || (step.fate() == DrainPlan.Fate.STUCK && !DrainPlan.isRelocatable(picture, view));
        return picture.find(Kind.MIGRATIONS, step.vm())
                .filter(last -> waitsToMigrate && "aborted".equals(last.state()))
                .map(last -> MigrationClient.progress(
                                node.get(), host, last.attempt(), "reading the result of a migration")
                        .handle((progress, failure) -> failure == null
                                        && progress.known()
                                        && !progress.detail().isEmpty()
                                ? "its last migration failed: " + progress.detail()
                                : step.why().isEmpty() ? "its last migration failed" : step.why()))
                .orElse(CompletableFuture.completedStage(step.why()))
                .thenApply(why -> new Leaving(
                        step.vm(), step.fate().name().toLowerCase(Locale.ROOT), picture.hostName(step.to()), why))
                .toCompletableFuture();
    }
}
