package dev.stardust.ops.cluster.backup;

import dev.stardust.cluster.kv.Change;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkMember;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/** The clones and restored copies in a backup. Has no side effects. */
public record RestoredClones(BackupState backup) {
    /** For a clone of 0.4 whose history does not show its time to live. */
    private static final Duration USUAL_TTL = Duration.ofDays(1);

    private Map<String, CloneEntry> all() {
        Map<String, CloneEntry> all = new TreeMap<>();
        backup.keys(Kind.CLONES)
                .forEach(key -> all.put(
                        key.substring(Kind.CLONES.key("").length()),
                        Json.read(backup.entries().get(key), CloneEntry.class)));
        return all;
    }

    boolean hasRestoredCopy() {
        return all().keySet().stream()
                .flatMap(name -> StoredFile.history(backup, name).stream())
                .map(revision -> revision.overridesOrNone().cloned())
                .anyMatch(settings -> settings != null && settings.restored() != null);
    }

    /** Returns the time to live in seconds of each clone that expires. */
    Map<String, Long> ttlS() {
        Map<String, Long> seconds = new TreeMap<>();
        all().forEach((name, entry) -> {
            if (entry.expires() != null) {
                seconds.put(
                        name,
                        entry.ttlS() != null
                                ? entry.ttlS()
                                : sinceFirstRevision(name, entry).toSeconds());
            }
        });
        return seconds;
    }

    private Duration sinceFirstRevision(String name, CloneEntry entry) {
        return StoredFile.history(backup, name).stream()
                .findFirst()
                .map(first -> Duration.between(Instant.parse(first.made()), Instant.parse(entry.expires())))
                .filter(ttl -> ttl.toSeconds() > 0)
                .orElse(USUAL_TTL);
    }

    List<String> warnings() {
        return ttlS().entrySet().stream()
                .map(clone ->
                        "the --ttl of clone " + clone.getKey() + " starts again: the clone is removed with its volumes "
                                + clone.getValue() + " s after the restore")
                .toList();
    }

    /** Returns the transaction that starts a clone's time to live again. */
    static Change<Void> renewal(ClusterState state, String clone, long ttlS) {
        return new Change<>(
                List.of(state.unchanged(Kind.CLONES, clone)),
                state.find(Kind.CLONES, clone).stream()
                        .map(entry -> Kind.CLONES.put(clone, entry.expiringIn(ttlS)))
                        .toList(),
                null);
    }

    /** Returns the entries of a restored cluster state, in which the time to live of these clones starts now. */
    public static Map<String, String> renewed(Map<String, String> entries, Set<String> clones) {
        RestoredClones restored =
                new RestoredClones(new BackupState(entries, Map.of(), Map.of(), Map.of(), null, List.of()));
        Map<String, CloneEntry> all = restored.all();
        Map<String, String> renewed = new TreeMap<>(entries);
        restored.ttlS().forEach((clone, ttlS) -> {
            if (clones.contains(clone)) {
                renewed.put(
                        Kind.CLONES.key(clone), Kind.CLONES.write(all.get(clone).expiringIn(ttlS)));
            }
        });
        return renewed;
    }

    /** Returns a VM of the cluster that is on a network of one of these deployments. */
    Optional<String> neighbour(ClusterState state) {
        List<String> networks = all().values().stream()
                .flatMap(entry -> entry.networks().stream())
                .toList();
        return NetworkMember.all(state).stream()
                .filter(member ->
                        !Collections.disjoint(networks, member.settings().networks()))
                .map(NetworkMember::vm)
                .findFirst();
    }
}
