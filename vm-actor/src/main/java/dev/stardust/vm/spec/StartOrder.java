package dev.stardust.vm.spec;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Sorts the entries of a deployment into stages, so that each entry comes after those that it depends on. */
public final class StartOrder {
    private static final BinaryOperator<Startup.Condition> STRONGER = BinaryOperator.maxBy(Comparator.naturalOrder());

    private final Map<String, Startup> entries = new LinkedHashMap<>();
    private final Map<String, Integer> stages = new HashMap<>();
    private final Map<String, Startup.Condition> awaited = new HashMap<>();

    /** A dependency that is not among these VMs is ignored. */
    public StartOrder(Stream<RunPolicy> vms) {
        this(vms, Stream.empty());
    }

    /**
     * Orders the VMs that start while others of their deployment stay stopped, such as a finished job. A VM that depends on a
     * stopped one inherits its dependencies.
     */
    public StartOrder(Stream<RunPolicy> vms, Stream<RunPolicy> stopped) {
        Map<String, Startup> started = byEntry(vms);
        Map<String, Startup> skipped = byEntry(stopped);
        skipped.keySet().removeAll(started.keySet());
        started.forEach((name, entry) -> entries.put(name, inheriting(entry, skipped)));
        Map<String, List<String>> dependents = new HashMap<>();
        Map<String, Integer> unmet = new HashMap<>();
        Deque<String> ready = new ArrayDeque<>();
        entries.forEach((name, entry) -> {
            List<String> needs = needs(name);
            needs.forEach(other -> {
                dependents.computeIfAbsent(other, key -> new ArrayList<>()).add(name);
                awaited.merge(other, entry.dependsOn().get(other), STRONGER);
            });
            unmet.put(name, needs.size());
            if (needs.isEmpty()) {
                ready.add(name);
            }
        });
        while (!ready.isEmpty()) {
            String name = ready.remove();
            stages.put(
                    name,
                    needs(name).stream()
                            .mapToInt(other -> stages.get(other) + 1)
                            .max()
                            .orElse(0));
            dependents.getOrDefault(name, List.of()).stream()
                    .filter(other -> unmet.merge(other, -1, Integer::sum) == 0)
                    .forEach(ready::add);
        }
    }

    private static Map<String, Startup> byEntry(Stream<RunPolicy> vms) {
        Map<String, Startup> all = new LinkedHashMap<>();
        vms.map(RunPolicy::startup).filter(Objects::nonNull).forEach(vm -> all.putIfAbsent(vm.entry(), vm));
        return all;
    }

    private static Startup inheriting(Startup entry, Map<String, Startup> skipped) {
        Map<String, Startup.Condition> dependsOn = new HashMap<>();
        Set<String> seen = new HashSet<>();
        Deque<Startup> open = new ArrayDeque<>(List.of(entry));
        while (!open.isEmpty()) {
            open.remove().dependsOn().forEach((other, condition) -> {
                dependsOn.merge(other, condition, STRONGER);
                if (skipped.containsKey(other) && seen.add(other)) {
                    open.add(skipped.get(other));
                }
            });
        }
        return new Startup(entry.entry(), entry.role(), dependsOn);
    }

    /** Returns whether a VM waits for another one. Both must be among the ordered VMs. */
    public boolean waitsFor(RunPolicy vm, RunPolicy other) {
        return vm.startup() != null
                && other.startup() != null
                && needs(vm.startup().entry()).contains(other.startup().entry());
    }

    private List<String> needs(String entry) {
        return entries.get(entry).dependsOn().keySet().stream()
                .filter(entries::containsKey)
                .toList();
    }

    /** Groups VMs by stage, the first stage first. VMs of different revisions may form a cycle, and are then in the first. */
    public <T> List<List<T>> stages(Collection<T> vms, Function<T, RunPolicy> rules) {
        return List.copyOf(vms.stream()
                .collect(Collectors.groupingBy(
                        vm -> stageOf(rules.apply(vm).startup()), TreeMap::new, Collectors.toList()))
                .values());
    }

    private int stageOf(Startup vm) {
        return vm == null ? 0 : stages.getOrDefault(vm.entry(), 0);
    }

    /** Returns the state that a deploy must wait for; empty if nothing depends on the VM, unless it is a job without a schedule. */
    public Optional<Startup.Condition> awaited(RunPolicy vm) {
        return Optional.ofNullable(vm.startup())
                .filter(startup -> entries.containsKey(startup.entry()))
                .map(startup -> startup.role() == Startup.Role.JOB && vm.schedule() == null
                        ? Startup.Condition.COMPLETED
                        : awaited.get(startup.entry()));
    }

    /** Whether {@code job} has finished before {@code other} starts, because {@code other} depends on it, also indirectly. */
    public boolean finishesBefore(RunPolicy job, RunPolicy other) {
        if (job.startup() == null
                || job.startup().role() != Startup.Role.JOB
                || job.schedule() != null
                || other.startup() == null) {
            return false;
        }
        Set<String> reached = new HashSet<>();
        Deque<String> open = new ArrayDeque<>(List.of(other.startup().entry()));
        while (!open.isEmpty()) {
            needs(open.remove()).stream().filter(reached::add).forEach(open::add);
        }
        return reached.contains(job.startup().entry());
    }

    /** Returns the entries of a cycle, with the first one repeated at the end; empty if there is none. */
    List<String> cycle() {
        Set<String> path = new LinkedHashSet<>();
        String next = firstUnsorted(entries.keySet());
        while (next != null && path.add(next)) {
            next = firstUnsorted(needs(next));
        }
        if (next == null) {
            return List.of();
        }
        List<String> all = new ArrayList<>(path);
        all.add(next);
        return all.subList(all.indexOf(next), all.size());
    }

    private String firstUnsorted(Collection<String> names) {
        return names.stream()
                .filter(name -> !stages.containsKey(name))
                .findFirst()
                .orElse(null);
    }
}
