package dev.stardust.ops.cluster;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes.Drain;
import dev.stardust.ops.resource.Nodes.Leaving;
import dev.stardust.scheduler.move.DrainPlanner;
import dev.stardust.scheduler.move.MigrationClient;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.scheduler.placement.StandbyPlan;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.DiskReplicas;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.Picture;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Starts, describes and cancels the drains of hosts. */
public record HostDrains(Supplier<Catalog> catalog, Supplier<Hosts> actors, Supplier<HostDesk> hostDesk) {
    /** A repeated request keeps the existing deadline and permission to restart, unless it has its own. */
    public CompletionStage<Drain> drain(String name, Integer seconds, boolean allowRestart) {

        return catalog.get()
                .change("draining " + name, picture -> {
                    String host = picture.hostNamed(name);
                    DrainEntry before = picture.find(Kind.DRAINS, host).orElse(new DrainEntry(null));
                    DrainEntry timed = seconds == null
                            ? before
                            : before.until(System.currentTimeMillis() + TimeUnit.SECONDS.toMillis(seconds));
                    DrainEntry drain = allowRestart ? timed.allowingRestart() : timed;
                    return new Change<>(
                            List.of(
                                    picture.unchanged(Kind.HOSTS, host),
                                    picture.unchanged(Kind.DRAINS, host),
                                    picture.unchanged(Kind.SHUTDOWNS, host)),
                            Stream.concat(
                                            Stream.of(Kind.DRAINS.put(host, drain)),
                                            picture.find(Kind.SHUTDOWNS, host).stream()
                                                    .map(entry -> Kind.SHUTDOWNS.put(host, entry.withoutDrain())))
                                    .toList(),
                            name);
                })
                .thenCompose(this::draining);
    }

    public CompletionStage<Named> ready(String name) {
        return catalog.get()
                .change(
                        "cancelling the drain of " + name,
                        picture -> new Change<>(
                                List.of(),
                                Stream.of(Kind.DRAINS, Kind.SHUTDOWNS)
                                        .map(kind -> kind.delete(picture.hostNamed(name)))
                                        .toList(),
                                new Named(name)));
    }

    public CompletionStage<Drain> draining(String name) {
        HostDesk hostDesk = this.hostDesk.get();
        return catalog.get().current().thenCompose(picture -> {
            String host = picture.hostNamed(name);
            DrainEntry drain = picture.find(Kind.DRAINS, host)
                    .orElseThrow(() -> new ClusterException(
                            ErrorCode.NOT_FOUND,
                            "host " + name + " is not being drained: run 'stardust drain " + name
                                    + "' to start a drain"));
            Long stopAtMs = drain.stopAtMs();
            String deadline =
                    stopAtMs == null ? null : Instant.ofEpochMilli(stopAtMs).toString();
            if (!picture.living().contains(host)) {
                return CompletableFuture.completedStage(
                        new Drain(picture.hostName(host), deadline, stranded(picture, host)));
            }
            return DrainPlanner.current(
                            picture, hostDesk, host, hostDesk.look(host).exceptionally(silent -> Map.of()))
                    .thenCompose(plan -> {
                        return all(plan.vms().stream().map(step -> describe(picture, host, plan, step)))
                                .thenCombine(
                                        all(plan.volumes().stream()
                                                .map(step -> withPercent(
                                                        picture, host, step, MoveEntry.nameOfVolume(step.vm())))),
                                        (vms, volumes) -> new Drain(
                                                picture.hostName(host),
                                                deadline,
                                                vms,
                                                withStandbys(picture, host, volumes)));
                    });
        });
    }

    private static List<Leaving> withStandbys(Picture picture, String host, List<Leaving> volumes) {
        Stream<Leaving> standbys = StandbyPlan.leaving(picture, host).stream()
                .map(name -> new Leaving(
                        DiskReplicas.parse(name)
                                .map(disk -> disk.vm() + "/disk-" + disk.number())
                                .orElse(name),
                        "busy",
                        "",
                        "its standby copy is being replaced on another host"));
        return Stream.concat(volumes.stream(), standbys).toList();
    }

    private static CompletableFuture<List<Leaving>> all(Stream<CompletionStage<Leaving>> stages) {
        List<CompletableFuture<Leaving>> each =
                stages.map(CompletionStage::toCompletableFuture).toList();
        return CompletableFuture.allOf(each.toArray(CompletableFuture[]::new))
                .thenApply(done -> each.stream().map(CompletableFuture::join).toList());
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
    private CompletionStage<Leaving> describe(Picture picture, String host, DrainPlan plan, DrainPlan.Step step) {
        boolean waitsToMigrate = plan.moveOf(step.vm())
                .filter(move -> move.live().contains(step.vm()))
                .isPresent();
        return picture.find(Kind.MIGRATIONS, step.vm())
                .filter(last -> waitsToMigrate && "aborted".equals(last.state()))
                .map(last -> MigrationClient.progress(
                                actors.get(), host, last.attempt(), "reading the result of a migration")
                        .handle((progress, failure) -> failure == null
                                        && progress.known()
                                        && !progress.detail().isEmpty()
                                ? "its last migration failed: " + progress.detail()
                                : step.why().isEmpty() ? "its last migration failed" : step.why())
                        .thenApply(why -> leaving(picture, step, why, null)))
                .orElseGet(() -> withPercent(
                        picture,
                        host,
                        step,
                        MovePlan.copyInProgress(picture, step.vm()).orElse(step.vm())));
    }

    /** The reservation of a live migration expires after a minute, and its record remains. */
    private CompletionStage<Leaving> withPercent(
            Picture picture, String host, DrainPlan.Step step, String reservation) {
        return picture.find(Kind.BOOKINGS, reservation)
                .or(() -> picture.find(Kind.MIGRATIONS, reservation))
                .filter(move -> step.fate() == DrainPlan.Fate.MOVING)
                .map(move -> MigrationClient.progress(
                                actors.get(), host, move.attempt(), "reading the progress of a move")
                        .handle((progress, failure) -> failure != null || progress.going() == null
                                ? null
                                : (Integer) progress.going().percent()))
                .orElse(CompletableFuture.completedStage(null))
                .thenApply(percent -> leaving(picture, step, step.why(), percent));
    }

    private static Leaving leaving(Picture picture, DrainPlan.Step step, String why, Integer percent) {
        return new Leaving(
                step.vm(), step.fate().name().toLowerCase(Locale.ROOT), picture.hostName(step.to()), why, percent);
    }
}
