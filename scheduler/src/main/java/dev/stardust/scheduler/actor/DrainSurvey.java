package dev.stardust.scheduler.actor;

import dev.stardust.scheduler.placement.Disruptions;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Picture;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;

/** Asks hosts for the status that a {@link DrainPlan} needs. Internal: not part of the supported API. */
public final class DrainSurvey {
    private DrainSurvey() {}

    /** Returns the availability of the deployments that have VMs on a drained host. A host that does not respond is left out. */
    public static CompletionStage<Disruptions> disruptions(Picture picture, HostDesk hosts, String drained) {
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
