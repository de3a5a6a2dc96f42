package dev.stardust.scheduler.actor;

import dev.stardust.scheduler.host.Fence;
import dev.stardust.scheduler.placement.Demand;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.Kind;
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

/** Why a VM is where it is, and what the cluster would do with it, in words. Pure. */
public record Reasons(Picture picture, String name) {
    private VmEntry vm() {
        return picture.vms().get(name);
    }

    private Placement place() {
        return picture.placed(name);
    }

    /** Why it is on its host. */
    public String where() {
        return picture.arrival(name).orElseGet(() -> {
            Rules rules = vm().ruled();
            if (place().epoch() > 1) {
                return "it was moved there";
            }
            if (vm().host() != null && !vm().host().isEmpty()) {
                return vm().spec().extras().folders().isEmpty() ? "that host was asked for" : "its folders are there";
            }
            List<String> why = new ArrayList<>();
            vm().spec().extras().volumes().forEach(volume -> why.add("could have its volume " + volume.name()));
            if (!rules.require().isEmpty()) {
                why.add("had the labels " + rules.require());
            }
            if (!vm().group().isEmpty()) {
                why.add("had the fewest VMs of " + vm().group());
            }
            if (!rules.prefer().isEmpty()) {
                why.add("had the most of the labels " + rules.prefer());
            }
            String best = rules.with() != null ? "that of " + rules.with() + ", or else the emptiest" : "the emptiest";
            return "its host was " + best + " of those that had room"
                    + why.stream().map(one -> " and " + one).collect(Collectors.joining());
        });
    }

    /** What is wrong with its host, in words that follow those of {@link #where}; empty if nothing is. */
    public String trouble() {
        return picture.full().contains(place().host()) ? "; that host's disk is full now" : "";
    }

    /** What becomes of it when its host dies, or why it waits since that has. */
    public String death(int voters, Instant now) {
        Optional<String> waits = FailoverPlan.of(picture, now).stream()
                .filter(step -> step.vm().equals(name) && step.to().isEmpty())
                .map(FailoverPlan.Step::words)
                .findFirst();
        boolean guarded = picture.find(Kind.GUARDS, name)
                .filter(guard -> guard.place().equals(place()))
                .isPresent();
        return waits.or(() -> vm().boundBy())
                .or(() -> Optional.of("it is not to run, or has only just started")
                        .filter(why -> !guarded))
                .or(() -> FailoverPlan.obstacle(picture, name, now))
                .or(() -> Optional.of(
                                voters < Fence.LEAST_VOTERS
                                        ? "that takes " + Fence.LEAST_VOTERS + " hosts"
                                        : "its node was stopped, or has only just started")
                        .filter(why ->
                                !picture.find(Kind.FENCED, place().host()).orElse(false)))
                .or(() -> Optional.of("none can take it just now").filter(why -> !hasHeir()))
                .map(why -> "no other host starts it: " + why)
                .orElse("another host starts it, from " + FailoverPlan.source(picture, vm()));
    }

    /** Whether it is moved for balance. */
    public String balance() {
        Optional<String> target = picture.goingTo(name);
        if (target.isPresent()) {
            return "it is on its way to " + picture.hostName(target.get());
        }
        return Balance.fixedBy(picture, vm())
                .or(() -> Optional.of("'cluster set rebalance' is off")
                        .filter(why -> !ClusterSetting.REBALANCE.isOn(picture)))
                .map(why -> "it stays: " + why)
                .orElse("it may be moved while it runs: see 'stardust rebalance --dry-run'");
    }

    /** Of each other host, by its name, whether it could take it. */
    public Map<String, String> hosts() {
        Demand demand = demand();
        Map<String, String> all = new TreeMap<>();
        others().forEach(host -> all.put(
                host.name(), host.obstacle(demand).orElse("has room: " + Math.round(100 * host.load()) + " % full")));
        return all;
    }

    private Demand demand() {
        return Demand.of(picture, vm(), vm().spec().needs());
    }

    private Stream<HostView> others() {
        return HostView.of(picture).stream().filter(host -> !host.id().equals(place().host()));
    }

    private boolean hasHeir() {
        Demand demand = demand();
        return others().anyMatch(host -> host.obstacle(demand).isEmpty());
    }
}
