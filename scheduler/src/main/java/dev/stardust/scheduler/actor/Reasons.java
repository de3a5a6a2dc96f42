package dev.stardust.scheduler.actor;

import dev.stardust.scheduler.host.Fence;
import dev.stardust.scheduler.placement.Demand;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.HostLabels;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Mirrors;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Rules;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Builds the texts of {@code stardust explain}: why a VM is on its host, and whether it would fail over or be
 * rebalanced. Has no side effects.
 */
public record Reasons(Picture picture, String name) {
    private VmEntry vm() {
        return picture.vms().get(name);
    }

    private Placement place() {
        return picture.placed(name);
    }

    /** Returns why the VM is on its host. */
    public String where() {
        return picture.arrival(name).orElseGet(() -> {
            Rules rules = vm().ruled();
            if (place().epoch() > 1) {
                return "it was moved to this host";
            }
            if (vm().host() != null && !vm().host().isEmpty()) {
                return vm().spec().extras().folders().isEmpty()
                        ? "this host was requested for it"
                        : "its host directories are on this host";
            }
            List<String> why = new ArrayList<>();
            vm().spec().extras().volumes().forEach(volume -> why.add("could provide its volume " + volume.name()));
            if (!rules.require().isEmpty()) {
                why.add("had the required labels " + rules.require());
            }
            if (!vm().group().isEmpty()) {
                why.add("had the fewest VMs of " + vm().group()
                        + (HostLabels.zones(picture).byHost().isEmpty() ? "" : " in its zone"));
            }
            if (!rules.prefer().isEmpty()) {
                why.add("matched the most preferred labels " + rules.prefer());
            }
            String best = rules.with() != null
                    ? "the host of " + rules.with() + ", or else the least loaded,"
                    : "the least loaded";
            return "its host was " + best + " of the hosts that had enough free memory"
                    + why.stream().map(one -> " and " + one).collect(Collectors.joining());
        });
    }

    /** Returns a problem with the VM's host, as text to append to {@link #where}; empty if there is none. */
    public String trouble() {
        return picture.full().contains(place().host()) ? "; the host's disk is now full" : "";
    }

    /** Returns what happens to the VM if its host dies, or why it has not failed over from a dead host. */
    public String death(int voters, Instant now) {
        Optional<String> waits = FailoverPlan.of(picture, now).stream()
                .filter(step -> step.vm().equals(name) && step.to().isEmpty())
                .map(FailoverPlan.Step::words)
                .findFirst();
        boolean guarded = picture.find(Kind.GUARDS, name)
                .filter(guard -> guard.place().equals(place()))
                .isPresent();
        return waits.or(() -> Mirrors.withMirroredMounts(picture, vm()).boundBy())
                .or(() -> Optional.of("it is a scheduled job, so only its next run moves to another host")
                        .filter(why -> vm().ruled().schedule() != null))
                .or(() -> Optional.of("it is stopped, or has only just started").filter(why -> !guarded))
                .or(() -> FailoverPlan.obstacle(picture, name, now))
                .or(() -> Optional.of(
                                voters < Fence.LEAST_VOTERS
                                        ? "failover needs at least " + Fence.LEAST_VOTERS + " hosts"
                                        : "the node on its host was stopped, or has only just started")
                        .filter(why ->
                                !picture.find(Kind.FENCED, place().host()).orElse(false)))
                .or(() -> Optional.of("no other host can take it right now").filter(why -> !hasFailoverTarget()))
                .map(why -> "it does not fail over: " + why)
                .orElse("it restarts on another host, from " + FailoverPlan.source(picture, vm()));
    }

    /** Returns whether rebalancing may migrate the VM. */
    public String balance() {
        Optional<String> target = picture.goingTo(name);
        if (target.isPresent()) {
            return "it is migrating to " + picture.hostName(target.get());
        }
        return Balance.fixedBy(picture, name)
                .or(() -> Optional.of("the cluster setting 'rebalance' is off")
                        .filter(why -> !ClusterSetting.REBALANCE.isOn(picture)))
                .map(why -> "it stays on its host: " + why)
                .orElse("it may be live-migrated: see 'stardust rebalance --dry-run'");
    }

    /** Returns, by host name, whether each other host could take the VM. */
    public Map<String, String> hosts() {
        Demand demand = demand();
        Map<String, String> all = new TreeMap<>();
        others().forEach(host -> all.put(
                host.name(),
                host.obstacle(demand)
                        .orElse("can take it: " + Math.round(100 * host.load()) + " % of its memory is reserved")));
        return all;
    }

    private Demand demand() {
        return Demand.of(picture, vm(), vm().spec().needs());
    }

    private Stream<HostView> others() {
        return HostView.of(picture).stream().filter(host -> !host.id().equals(place().host()));
    }

    private boolean hasFailoverTarget() {
        Demand demand = demand();
        return others().anyMatch(host -> host.obstacle(demand).isEmpty());
    }
}
