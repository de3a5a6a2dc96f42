package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * The copies of a replicated volume or disk, under the cluster state key {@code mirrors/NAME}. The names are those of
 * {@link Kind#REPLICAS}. Every change is conditional on the previous entry, and raises the generation.
 *
 * @param generation its upper bits are the <i>era</i>, which each recovery of the cluster state raises
 * @param primary the id of the copy that the others follow; null if there is none
 * @param minCopies no flush completes while fewer copies are in sync
 * @param forkedAt the last generation of an earlier era whose writes the copies have; else 0
 * @param reports during a recovery, the generation in which each host's copy was last in sync, or 0; else null
 * @param mismatch what the last comparison of the copies could not repair; else null
 * @param stalled the hosts of failing standbys that stay in sync, because too few other copies are
 */
public record MirrorEntry(
        long generation,
        String primary,
        int minCopies,
        List<Copy> copies,
        long forkedAt,
        Map<String, Long> reports,
        String mismatch,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> stalled) {
    private static final int ERA_SHIFT = 36;

    /** What is known about a copy's content. */
    public enum State {
        /** Nothing: it must be compared in full. */
        NEW,
        /** It differs from the other copies only in dirty regions. */
        STALE,
        /** It has every acknowledged write. */
        IN_SYNC
    }

    /** One host's copy. A host has at most one, and an id is never used again. */
    public record Copy(String id, String host, State state) {
        public boolean inSync() {
            return state == State.IN_SYNC;
        }
    }

    public MirrorEntry {
        copies = List.copyOf(copies);
        reports = reports == null ? null : new TreeMap<>(reports);
        stalled = stalled == null ? List.of() : List.copyOf(stalled);
    }

    /**
     * Creates the entry of a disk that only one host has.
     *
     * @param revision the revision of the cluster state, which no generation of an earlier namesake has reached
     */
    public static MirrorEntry of(long era, long revision, String copy, String host) {
        return new MirrorEntry(
                firstOf(era) + revision, copy, 1, List.of(new Copy(copy, host, State.IN_SYNC)), 0, null, null, null);
    }

    /** Completes an entry that has not been stored yet. */
    public MirrorEntry startingWith(int minimum, List<Copy> all) {
        return new MirrorEntry(generation, primary, minimum, all, 0, null, null, null);
    }

    /** Returns the lowest generation of an era. */
    public static long firstOf(long era) {
        return (era << ERA_SHIFT) + 1;
    }

    public static long eraOf(long generation) {
        return generation >>> ERA_SHIFT;
    }

    public Optional<Copy> copy(String id) {
        return copies.stream().filter(copy -> copy.id.equals(id)).findFirst();
    }

    public Optional<Copy> copyOn(String host) {
        return copies.stream().filter(copy -> copy.host.equals(host)).findFirst();
    }

    public Optional<String> primaryHost() {
        return Optional.ofNullable(primary).flatMap(this::copy).map(Copy::host);
    }

    public List<String> inSyncHosts() {
        return copies.stream().filter(Copy::inSync).map(Copy::host).toList();
    }

    /** Whether the copies' states can be trusted. After a recovery of the cluster state, the hosts must report first. */
    public boolean isCurrent(long era) {
        return eraOf(generation) == era && reports == null;
    }

    /**
     * Whether a host should be the primary.
     *
     * @param owner the host on which the disk is wanted. If it has no copy in sync, another host gives it one
     */
    public boolean shouldLead(String host, String owner, Set<String> alive) {
        List<String> candidates = inSyncHosts();
        if (!candidates.contains(host) || candidates.contains(owner)) {
            return candidates.contains(host) && host.equals(owner);
        }
        return primaryHost()
                .filter(alive::contains)
                .or(() -> candidates.stream().filter(alive::contains).findFirst())
                .equals(Optional.of(host));
    }

    /** Returns the next entry, in which an in-sync copy is the primary. */
    public MirrorEntry ledBy(String id) {
        return next(id, minCopies, copies, mismatch);
    }

    /** Returns the next entry, without some copies. */
    public MirrorEntry without(Predicate<Copy> gone) {
        List<Copy> rest = copies.stream().filter(gone.negate()).toList();
        boolean keepsPrimary = rest.stream().anyMatch(copy -> copy.id.equals(primary));
        return next(keepsPrimary ? primary : null, minCopies, rest, mismatch);
    }

    /** Returns the next entry with the same primary. */
    public MirrorEntry with(int otherMinCopies, List<Copy> otherCopies, String otherMismatch) {
        return next(primary, otherMinCopies, otherCopies, otherMismatch);
    }

    /** Returns this entry, which has not been stored yet, with other stalled hosts. */
    public MirrorEntry withStalled(List<String> hosts) {
        return new MirrorEntry(generation, primary, minCopies, copies, forkedAt, reports, mismatch, hosts);
    }

    private MirrorEntry next(String leader, int minimum, List<Copy> all, String difference) {
        List<String> stillStalled = all.stream()
                .filter(copy -> copy.inSync() && !copy.id.equals(leader) && stalled.contains(copy.host))
                .map(Copy::host)
                .toList();
        return new MirrorEntry(generation + 1, leader, minimum, all, forkedAt, reports, difference, stillStalled);
    }

    /** Whether a recovery still needs the report of a host. */
    public boolean awaitsReport(long era, String host) {
        return eraOf(generation) != era || (reports != null && !reports.containsKey(host));
    }

    /**
     * Returns the next entry of a recovery, with the report of a host.
     *
     * @param id the host's newest copy of this disk; null if it has no usable one
     * @param inSyncAt the generation in which that copy was last in sync
     */
    public MirrorEntry withReport(long era, String host, String id, long inSyncAt) {
        boolean begun = eraOf(generation) == era;
        Map<String, Long> all = new TreeMap<>(begun ? reports : Map.of());
        List<Copy> found = new ArrayList<>(begun ? copies : List.of());
        all.put(host, inSyncAt);
        if (id != null) {
            found.add(new Copy(id, host, State.NEW));
        }
        return new MirrorEntry(begun ? generation + 1 : firstOf(era), null, minCopies, found, 0, all, null, null);
    }

    /** Whether these hosts have all reported to a recovery, and none has a copy. */
    public boolean foundNoCopy(long era, Collection<String> hosts) {
        return copies.isEmpty() && hosts.stream().noneMatch(host -> awaitsReport(era, host));
    }

    /** Ends a recovery with the newest copies, once these hosts have reported and one has a copy. */
    public Optional<MirrorEntry> recovered(long era, Collection<String> hosts) {
        if (eraOf(generation) != era
                || reports == null
                || copies.isEmpty()
                || !reports.keySet().containsAll(hosts)) {
            return Optional.empty();
        }
        long newest =
                copies.stream().mapToLong(copy -> reports.get(copy.host)).max().orElseThrow();
        List<Copy> best = copies.stream()
                .filter(copy -> reports.get(copy.host) == newest)
                .map(copy -> new Copy(copy.id, copy.host, State.IN_SYNC))
                .toList();
        return Optional.of(new MirrorEntry(generation + 1, null, minCopies, best, newest, null, null, null));
    }

    /** Whether the in-sync copies have all acknowledged writes of a copy that was last in sync in this generation. */
    public boolean supersedes(long inSyncAt) {
        boolean ancestor = eraOf(inSyncAt) == eraOf(forkedAt) && inSyncAt <= forkedAt;
        return inSyncAt == 0 || ancestor || eraOf(inSyncAt) == eraOf(generation);
    }
}
