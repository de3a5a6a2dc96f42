package dev.stardust.scheduler.move;

import dev.stardust.scheduler.placement.Disruptions;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.scheduler.placement.DrainPlan.Fate;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;

/** Collects the input of a {@link DrainPlan} and computes it, for the drain itself and for each report about it. */
public final class DrainPlanner {
    private DrainPlanner() {}

    /**
     * Returns the plan of a drained host, within the {@code maxUnavailable} of its VMs' deployments.
     *
     * @param views the status of the VMs as the host reports it
     */
    public static CompletionStage<DrainPlan> current(
            Picture picture, HostDesk hosts, String host, CompletionStage<Map<String, VmView>> views) {
        DrainEntry drain = picture.find(Kind.DRAINS, host).orElseThrow();
        return views.thenCombine(
                disruptions(picture, hosts, host),
                (status, limits) -> plan(picture, host, drain, status).within(limits));
    }

    /** Returns all moves that a drain without a deadline would make. The host need not be drained. */
    public static CompletionStage<DrainPlan> preview(
            Picture picture, HostDesk hosts, String host, boolean allowRestart) {
        boolean allowed = allowRestart
                || picture.find(Kind.DRAINS, host).map(DrainEntry::allowRestart).isPresent();
        DrainEntry drain = allowed ? new DrainEntry(null).allowingRestart() : new DrainEntry(null);
        return hosts.look(host).thenApply(views -> plan(picture, host, drain, views));
    }

    /** Whether the drain of a host is moving a VM, or is about to. */
    public static boolean hasMovesLeft(Picture picture, String host, Map<String, VmView> views) {
        return picture.find(Kind.DRAINS, host).stream()
                .flatMap(drain -> plan(picture, host, drain, views).vms().stream())
                .map(DrainPlan.Step::fate)
                .anyMatch(Set.of(Fate.MOVING, Fate.QUEUED, Fate.BUSY)::contains);
    }

    private static DrainPlan plan(Picture picture, String host, DrainEntry drain, Map<String, VmView> views) {
        return new DrainPlan(picture, host, drain, views, System.currentTimeMillis());
    }

    /** Returns the availability of the deployments that have VMs on a drained host. A host that does not respond is left out. */
    private static CompletionStage<Disruptions> disruptions(Picture picture, HostDesk hosts, String drained) {
        Map<String, VmView> views = new ConcurrentHashMap<>();
        return CompletableFuture.allOf(Disruptions.hostsToAsk(picture, drained).stream()
                        .map(host -> hosts.look(host)
                                .exceptionally(silent -> Map.of())
                                .thenAccept(found -> found.forEach((vm, view) -> {
                                    if (picture.isOn(vm, host)) {
                                        views.put(vm, view);
                                    }
                                }))
                                .toCompletableFuture())
                        .toArray(CompletableFuture[]::new))
                .thenApply(done -> new Disruptions(picture, views));
    }
}
