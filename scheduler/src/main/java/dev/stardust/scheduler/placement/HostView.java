package dev.stardust.scheduler.placement;

import dev.stardust.vm.catalog.HostLabels;
import dev.stardust.vm.catalog.HostState;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Hypervisor;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * What placement knows of a host, taken from the registry: decisions rest on what was promised, not on what happens to
 * be measured.
 *
 * @param id the host's id
 * @param name the host's name
 * @param state whether its node can be asked for anything
 * @param memoryMib memory that it gives to VMs
 * @param usedMib memory promised to VMs already
 * @param vms number of VMs placed on it
 * @param hypervisors what can run guests on it
 * @param groups number of its VMs in each spread group
 * @param volumes names of the volumes that are on it
 * @param drained whether it is to get no more VMs
 * @param labels what VMs may require or prefer
 * @param diskFull whether its disk takes nothing more
 */
public record HostView(
        String id,
        String name,
        HostState state,
        int memoryMib,
        int usedMib,
        int vms,
        List<String> hypervisors,
        Map<String, Integer> groups,
        Set<String> volumes,
        boolean drained,
        Map<String, String> labels,
        boolean diskFull) {
    public HostView {
        hypervisors = List.copyOf(hypervisors);
        groups = Map.copyOf(groups);
        volumes = Set.copyOf(volumes);
    }

    /** One whose disk has room. */
    public HostView(
            String id,
            String name,
            HostState state,
            int memoryMib,
            int usedMib,
            int vms,
            List<String> hypervisors,
            Map<String, Integer> groups,
            Set<String> volumes,
            boolean drained,
            Map<String, String> labels) {
        this(id, name, state, memoryMib, usedMib, vms, hypervisors, groups, volumes, drained, labels, false);
    }

    /** One that takes VMs. */
    public HostView(
            String id,
            String name,
            HostState state,
            int memoryMib,
            int usedMib,
            int vms,
            List<String> hypervisors,
            Map<String, Integer> groups,
            Set<String> volumes) {
        this(id, name, state, memoryMib, usedMib, vms, hypervisors, groups, volumes, false, Map.of());
    }

    /** Why it takes no VM at all, in words that follow its name. */
    public Optional<String> closed() {
        if (state != HostState.ALIVE) {
            return Optional.of(state.words());
        }
        if (diskFull) {
            return Optional.of("has a full disk until space is freed there, as by 'stardust prune'");
        }
        return drained ? Optional.of("is drained until 'stardust node ready " + name + "'") : Optional.empty();
    }

    /** All hosts of the cluster. */
    public static List<HostView> of(Picture picture) {
        Map<String, Integer> used = new HashMap<>();
        Map<String, Integer> count = new HashMap<>();
        Map<String, Map<String, Integer>> groups = new HashMap<>();
        Map<String, Set<String>> volumes = new HashMap<>();
        picture.volumes().forEach((name, volume) -> volumes.computeIfAbsent(volume.host(), host -> new HashSet<>())
                .add(name));
        picture.placements().forEach((vm, placement) -> {
            VmEntry entry = picture.vms().get(vm);
            if (entry == null) {
                return;
            }
            String host = placement.host();
            used.merge(host, picture.costMib(entry, host), Integer::sum);
            picture.goingTo(vm).filter(to -> !to.equals(host)).ifPresent(to -> {
                used.merge(to, picture.costMib(entry, to), Integer::sum);
                join(groups, to, entry.group());
            });
            count.merge(host, 1, Integer::sum);
            join(groups, host, entry.group());
        });
        List<HostView> views = new ArrayList<>();
        picture.hosts()
                .forEach((id, host) -> views.add(new HostView(
                        id,
                        host.name(),
                        picture.stateOf(id),
                        host.memoryMib(),
                        used.getOrDefault(id, 0),
                        count.getOrDefault(id, 0),
                        host.hypervisors().stream().map(Hypervisor::label).toList(),
                        groups.getOrDefault(id, Map.of()),
                        volumes.getOrDefault(id, Set.of()),
                        picture.all(Kind.DRAINS).containsKey(id),
                        picture.find(Kind.LABELS, id).map(HostLabels::labels).orElse(Map.of()),
                        picture.full().contains(id))));
        return views;
    }

    private static void join(Map<String, Map<String, Integer>> groups, String host, String group) {
        if (!group.isEmpty()) {
            groups.computeIfAbsent(host, none -> new HashMap<>()).merge(group, 1, Integer::sum);
        }
    }

    /** How much of its memory is promised. */
    public double load() {
        return usedMib / (double) memoryMib;
    }

    /** How many VMs of that group it has. */
    int members(String group) {
        return group.isEmpty() ? 0 : groups.getOrDefault(group, 0);
    }

    /** How many of these labels it lacks. */
    int lacks(Map<String, String> wanted) {
        int lacking = 0;
        for (Map.Entry<String, String> label : wanted.entrySet()) {
            lacking += label.getValue().equals(labels.get(label.getKey())) ? 0 : 1;
        }
        return lacking;
    }

    /** Why it cannot take that VM, in words that follow its name; empty when it can. Volumes are not looked at. */
    public Optional<String> obstacle(Demand demand) {
        if (!demand.host().isEmpty() && !demand.host().equals(name)) {
            return Optional.of("is not the host asked for, or the one that it is on (" + demand.host() + ")");
        }
        if (closed().isPresent()) {
            return closed();
        }
        if (!demand.hypervisor().isEmpty() && !hypervisors.contains(demand.hypervisor())) {
            return Optional.of("has no " + demand.hypervisor() + ", only "
                    + (hypervisors.isEmpty() ? "nothing" : String.join(", ", hypervisors)));
        }
        return demand.unfitOn()
                .apply(id)
                .or(() -> forbidden(demand))
                .or(() -> full(demand.mibOn().applyAsInt(id)));
    }

    /** The same by the VM's rules alone. */
    public Optional<String> forbidden(Demand demand) {
        if (lacks(demand.rules().require()) > 0) {
            return Optional.of(
                    "has not the labels that are required: " + demand.rules().require());
        }
        if (demand.rules().apart() && members(demand.group()) > 0) {
            return Optional.of("has a VM of " + demand.group() + " already, and these are to be apart");
        }
        return demand.shunned().contains(id)
                ? Optional.of("still has the disks of an earlier " + demand.vm())
                : Optional.empty();
    }

    private Optional<String> full(int needMib) {
        if (needMib > memoryMib) {
            return Optional.of("gives " + memoryMib + " MiB to VMs in all, " + needMib
                    + " MiB needed with what runs it: give the VM less memory");
        }
        // One that stays and grows no more is fine also where more was promised than there is.
        return needMib > Math.max(0, freeMib())
                ? Optional.of("has " + freeMib() + " MiB free of " + memoryMib + ", " + needMib
                        + " MiB needed with what runs it")
                : Optional.empty();
    }

    /** What is left for more VMs; below zero when more was promised than there is. */
    public int freeMib() {
        return memoryMib - usedMib;
    }

    /** This host after it was given one more VM. */
    HostView with(Demand demand) {
        return changed(demand, 1);
    }

    /** This host after a VM has left it. */
    HostView without(Demand demand) {
        return changed(demand, -1);
    }

    private HostView changed(Demand demand, int by) {
        Map<String, Integer> more = demand.group().isEmpty() ? groups : new HashMap<>(groups);
        if (!demand.group().isEmpty()) {
            more.merge(demand.group(), by, Integer::sum);
        }
        Set<String> moreVolumes = new HashSet<>(volumes);
        moreVolumes.addAll(demand.volumes());
        return new HostView(
                id,
                name,
                state,
                memoryMib,
                usedMib + by * demand.mibOn().applyAsInt(id),
                vms + by,
                hypervisors,
                more,
                moreVolumes,
                drained,
                labels,
                diskFull);
    }
}
