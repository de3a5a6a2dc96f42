package dev.stardust.ops.workload.deployment;

import dev.stardust.ops.api.input.SpecParser;
import dev.stardust.ops.compose.MergedFile;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.SharedMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Revision;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/**
 * A parsed file and how to deploy it.
 *
 * @param plan see {@link DeployOptions#plan}
 * @param groups see {@link DeployOptions#scaled}
 * @param renewed the replica groups that get the cluster's current images, even if the revision has others
 */
record DeployRequest(
        DeploymentSpec spec,
        Revision revision,
        String plan,
        Set<String> groups,
        Set<String> renewed,
        UnaryOperator<Resolved> adjust) {
    static DeployRequest of(DeploymentSpec spec, Revision revision) {
        return new DeployRequest(spec, revision, null, Set.of(), Set.of(), UnaryOperator.identity());
    }

    DeployRequest madeBy(String author) {
        return new DeployRequest(spec, revision.madeBy(author), plan, groups, renewed, adjust);
    }

    /**
     * Returns the request that puts some entries of a file into the deployment's current file, together with those of their
     * dependencies that the deployment lacks. The result is the next revision, so the history shows what runs.
     */
    static DeployRequest only(
            ClusterState state, DeploymentSpec file, String text, Revision given, Set<String> entries) {
        Revision last = Optional.ofNullable(Revision.all(state, file.name()).lastEntry())
                .map(Map.Entry::getValue)
                .orElse(null);
        MergedFile merged = MergedFile.of(
                given.file(), text, last == null ? null : last.file(), last == null ? null : last.text(), entries);
        Map<String, Integer> counts = new TreeMap<>(last == null ? Map.of() : last.counts());
        counts.keySet().removeAll(merged.taken());
        DeployOverrides overrides = last != null
                        && given.overridesOrNone().ports().isEmpty()
                        && (given.overridesOrNone().cloned() == null
                                || !given.overridesOrNone().cloned().confines())
                ? last.overrides()
                : given.overrides();
        Revision next = Revision.of(
                        given.file().replaceFirst("\\.json$", ".json.yaml"),
                        merged.text(),
                        counts,
                        given.note() + ", only " + String.join(", ", new TreeSet<>(entries)),
                        given.prune(),
                        given.freshDisks())
                .overriding(overrides)
                .withLog(given.log())
                .withImages(last == null ? null : last.images());
        if (CloneOverrides.previewsOf(next).isPresent()) {
            // The entries that stay may have host names that the given file lacks.
            next = next.overriding(CloneOverrides.withPreviews(
                    state,
                    next,
                    merged.text(),
                    overrides,
                    CloneOverrides.previewsOf(last).orElse(overrides.cloned().previews())));
        }
        DeploymentSpec spec = SpecParser.parse(next.file(), merged.text(), counts, next.overridesOrNone());
        Set<String> groups = groupsOf(spec, merged.taken());
        return new DeployRequest(spec, next, null, groups, groups, Resolved::forSomeEntries);
    }

    /** Returns the replica groups of some entries, and those of their file servers. */
    static Set<String> groupsOf(DeploymentSpec spec, Set<String> entries) {
        Set<String> groups = entries.stream().map(spec.prefix()::concat).collect(Collectors.toCollection(HashSet::new));
        groups.addAll(spec.vms().stream()
                .filter(vm -> groups.contains(vm.replicaGroup()))
                .flatMap(vm -> vm.extras().shares().stream())
                .map(SharedMount::server)
                .toList());
        return groups;
    }
}
