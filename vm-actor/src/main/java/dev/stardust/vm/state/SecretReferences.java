package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.EditDistance;
import dev.stardust.vm.spec.SecretUse;
import dev.stardust.vm.spec.VmSpec;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.MatchResult;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Resolves and finds the references to the cluster's secrets. Has no side effects. */
public final class SecretReferences {
    /** The version of a value that a dry run would store. */
    public static final String UNSTORED = "0".repeat(SecretUse.VERSION_DIGITS);

    /** The variables, arguments and files in /run/secrets must fit in one frame of the agent protocol. */
    private static final int MAX_SMALL_BYTES = 32 << 10;

    /** The limit with {@code envFrom}, whose secret also holds the names. */
    private static final int MAX_LISTED_BYTES = 54 << 10;

    /** How long an unused version is kept, so that a deploy can still refer to it. */
    private static final long UNUSED_MS = TimeUnit.HOURS.toMillis(1);

    private static final int MAX_DELETIONS = 1_000;

    private SecretReferences() {}

    /** Returns the spec with the current version of each secret for which it names none. */
    public static VmSpec resolved(VmSpec vm, ClusterState state) {
        if (vm.workload().stored() == null) {
            return vm;
        }
        VmSpec resolved = vm.with(vm.workload()
                .withVersions(use -> use.version() != null
                        ? use.version()
                        : state.find(Kind.SECRETS, use.secret())
                                .orElseThrow(() -> new ClusterException(
                                        ErrorCode.NOT_FOUND,
                                        "VM " + vm.name() + " needs the secret '" + use.secret()
                                                + "', which does not exist: create it with 'stardust secret set "
                                                + use.secret() + "'"
                                                + EditDistance.hint(
                                                        use.secret(),
                                                        state.all(Kind.SECRETS).keySet())))));
        boolean listed = resolved.workload().secretUses().stream().anyMatch(use -> use.variables() != null);
        int limit = listed ? MAX_LISTED_BYTES : MAX_SMALL_BYTES;
        long bytes = 0;
        for (SecretUse use : resolved.workload().secretUses()) {
            SecretVersion value = use.file() == null
                    ? state.find(Kind.SECRET_VERSIONS, use.key()).orElse(null)
                    : null;
            bytes += value == null ? 0 : value.sizeBytes();
            if (value != null && (value.directory() || bytes > limit)) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "VM " + vm.name() + " cannot use the secret " + use.secret() + " there: "
                                + (value.directory()
                                        ? "it is a directory"
                                        : "variables, arguments and 'secrets' are limited to " + (limit >> 10)
                                                + " KiB in total")
                                + ". Mount it with 'files'");
            }
        }
        return resolved;
    }

    public static List<SecretUse> usesOf(ResolvedSpec vm) {
        return vm == null || vm.workload() == null ? List.of() : vm.workload().secretUses();
    }

    /** Returns the first use whose value the cluster does not have. */
    public static Optional<SecretUse> firstMissing(ClusterState state, ResolvedSpec vm) {
        return usesOf(vm).stream()
                .filter(use -> state.find(Kind.SECRET_VERSIONS, use.key()).isEmpty())
                .findFirst();
    }

    /** Returns the entry with other versions of its secrets. The next deploy compares it with the file again. */
    public static VmEntry withVersions(VmEntry vm, Function<SecretUse, String> version) {
        VmEntry next = vm.toBuilder()
                .spec(withVersions(vm.spec(), version))
                .first(withVersions(vm.first(), version))
                .build();
        return next.equals(vm) ? vm : next.toBuilder().asked(null).command(null).build();
    }

    /** Returns the spec, which may be null, with other versions of its secrets. */
    public static ResolvedSpec withVersions(ResolvedSpec vm, Function<SecretUse, String> version) {
        return usesOf(vm).isEmpty()
                ? vm
                : vm.withSystem(vm.disks(), vm.linux(), vm.workload().withVersions(version));
    }

    /** Returns a transaction that deletes versions which nothing has referred to or asked for lately. */
    public static Change<Void> deleteExpired(ClusterState state, long nowMs) {
        return deleteUnused(state, version -> nowMs - version.getValue().usedMs() > UNUSED_MS);
    }

    /** Returns a transaction that deletes those of the selected versions to which nothing refers. */
    public static Change<Void> deleteUnused(ClusterState state, Predicate<Map.Entry<String, SecretVersion>> selected) {
        Set<String> unused = state.all(Kind.SECRET_VERSIONS).entrySet().stream()
                .filter(selected)
                .map(Map.Entry::getKey)
                .collect(Collectors.toSet());
        state.all(Kind.SECRETS).forEach((name, version) -> unused.remove(name + "@" + version));
        if (unused.isEmpty()) {
            return new Change<>(List.of(), List.of(), null);
        }
        Stream<ResolvedSpec> ofVms = Stream.of(
                        state.vms().values().stream(),
                        state.all(Kind.ROLLOUT_STEPS).values().stream()
                                .map(RolloutEntry.Step::other)
                                .filter(Objects::nonNull))
                .flatMap(vms -> vms)
                .flatMap(vm -> Stream.of(vm.spec(), vm.first()));
        Stream.concat(ofVms, state.all(Kind.SNAPSHOTS).values().stream().map(SnapshotEntry::spec))
                .flatMap(vm -> usesOf(vm).stream())
                .forEach(use -> unused.remove(use.key()));
        state.all(Kind.BASES).values().stream()
                .filter(base -> base.workload() != null)
                .forEach(base -> base.workload().secretUses().forEach(use -> unused.remove(use.key())));
        unused.removeAll(namedBy(state.all(Kind.REVISIONS).values()));
        unused.removeAll(namedBy(state.all(Kind.PLANS).values()));
        unused.removeAll(namedBy(state.all(Kind.SNAPSHOT_FILES).values()));
        List<String> keys = unused.stream().limit(MAX_DELETIONS).toList();
        return new Change<>(
                keys.stream()
                        .map(key -> state.unchanged(Kind.SECRET_VERSIONS, key))
                        .toList(),
                keys.stream().map(Kind.SECRET_VERSIONS::delete).toList(),
                null);
    }

    /** Returns the versions that these deployment files name. */
    public static Set<String> namedBy(Collection<Revision> files) {
        return files.stream()
                .filter(file -> file.packed() != null)
                .flatMap(file -> SecretUse.VERSIONED.matcher(file.text()).results())
                .map(MatchResult::group)
                .collect(Collectors.toSet());
    }
}
