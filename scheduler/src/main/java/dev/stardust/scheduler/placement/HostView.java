package dev.stardust.scheduler.placement;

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
        boolean drained) {
    public HostView {
        hypervisors = List.copyOf(hypervisors);
        groups = Map.copyOf(groups);
        volumes = Set.copyOf(volumes);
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
        this(id, name, state, memoryMib, usedMib, vms, hypervisors, groups, volumes, false);
    }

    /** Why it takes no VM at all, in words that follow its name. */
    public Optional<String> closed() {
        if (state != HostState.ALIVE) {
            return Optional.of(state.words());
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
            picture.goingTo(vm)
                    .filter(to -> !to.equals(host))
                    .ifPresent(to -> used.merge(to, picture.costMib(entry, to), Integer::sum));
            count.merge(host, 1, Integer::sum);
            if (!entry.group().isEmpty()) {
                groups.computeIfAbsent(host, h -> new HashMap<>()).merge(entry.group(), 1, Integer::sum);
            }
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
                        picture.all(Kind.DRAINS).containsKey(id))));
        return views;
    }

    /** What is left for more VMs; below zero when more was promised than there is. */
    public int freeMib() {
        return memoryMib - usedMib;
    }

    /** This host after it was given one more VM. */
    HostView with(Demand demand) {
        Map<String, Integer> more = new HashMap<>(groups);
        if (!demand.group().isEmpty()) {
            more.merge(demand.group(), 1, Integer::sum);
        }
        Set<String> moreVolumes = new HashSet<>(volumes);
        moreVolumes.addAll(demand.volumes());
        return new HostView(
                id,
                name,
                state,
                memoryMib,
                usedMib + demand.mibOn().applyAsInt(id),
                vms + 1,
                hypervisors,
                more,
                moreVolumes,
                drained);
    }
}
