package dev.stardust.cluster.ring;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.core.JsonProcessingException;
import dev.stardust.cluster.json.JsonMappers;
import java.util.Collections;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The membership of the chunk store's hash ring. The cluster state holds it under {@link #KEY} as JSON: {@code
 * {"epoch":3,"replication":2,"members":{"host-a":1,"host-b":2}}}.
 *
 * @param epoch increases by one with every change; at least 1
 * @param replication the desired number of replicas of each shard; at least 1
 * @param members the weight of each host by id, from 1 to {@link #MAX_WEIGHT}
 * @param zones the zone of each member that has one; older versions omit it
 */
public record RingSnapshot(
        long epoch,
        int replication,
        SortedMap<String, Integer> members,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) SortedMap<String, String> zones) {
    /** The ring's key in the cluster state. */
    public static final String KEY = "ring";

    public static final int MAX_WEIGHT = 1_000_000;

    public RingSnapshot {
        if (epoch < 1) {
            throw new IllegalArgumentException("ring epoch " + epoch + " is below 1");
        }
        if (replication < 1) {
            throw new IllegalArgumentException("ring replication " + replication + " is below 1");
        }
        if (members == null || members.isEmpty()) {
            throw new IllegalArgumentException("a ring needs at least one member");
        }
        members.forEach(RingSnapshot::check);
        members = Collections.unmodifiableSortedMap(new TreeMap<>(members));
        SortedMap<String, String> ofMembers = zones == null ? new TreeMap<>() : new TreeMap<>(zones);
        ofMembers.keySet().retainAll(members.keySet());
        zones = Collections.unmodifiableSortedMap(ofMembers);
    }

    /** Creates a ring without zones. */
    public RingSnapshot(long epoch, int replication, SortedMap<String, Integer> members) {
        this(epoch, replication, members, null);
    }

    /** Returns the next ring, with that many replicas in these zones; this ring if nothing changes. */
    public RingSnapshot storing(int replicas, Map<String, String> zonesByHost) {
        RingSnapshot same = new RingSnapshot(epoch, replicas, members, new TreeMap<>(zonesByHost));
        return same.equals(this) ? this : new RingSnapshot(epoch + 1, replicas, members, same.zones);
    }

    private static void check(String host, Integer weight) {
        if (host.isBlank()) {
            throw new IllegalArgumentException("a member of the ring has no name");
        }
        if (weight == null || weight < 1 || weight > MAX_WEIGHT) {
            throw new IllegalArgumentException(
                    "weight " + weight + " of ring member " + host + " is not within 1 to " + MAX_WEIGHT);
        }
    }

    /** A new ring of one member. */
    public static RingSnapshot first(String host, int weight, int replication) {
        return new RingSnapshot(1, replication, new TreeMap<>(Map.of(host, weight)));
    }

    /** Returns the next ring, in which the host has this weight; this ring if nothing changes. */
    public RingSnapshot with(String host, int weight) {
        if (Integer.valueOf(weight).equals(members.get(host))) {
            return this;
        }
        SortedMap<String, Integer> changed = new TreeMap<>(members);
        changed.put(host, weight);
        return new RingSnapshot(epoch + 1, replication, changed, zones);
    }

    /**
     * Returns the next ring, without the host; this ring if the host is not a member.
     *
     * @throws IllegalArgumentException if it is the last member
     */
    public RingSnapshot without(String host) {
        if (!members.containsKey(host)) {
            return this;
        }
        SortedMap<String, Integer> changed = new TreeMap<>(members);
        changed.remove(host);
        return new RingSnapshot(epoch + 1, replication, changed, zones);
    }

    public String toJson() {
        try {
            return JsonMappers.LENIENT.writeValueAsString(this);
        } catch (JsonProcessingException e) {
            throw new IllegalStateException("ring cannot be written as JSON", e);
        }
    }

    /**
     * Reads what {@link #toJson} wrote.
     *
     * @throws IllegalArgumentException if the text is not a ring
     */
    public static RingSnapshot fromJson(String json) {
        try {
            RingSnapshot ring = JsonMappers.LENIENT.readValue(json, RingSnapshot.class);
            if (ring == null) {
                throw new IllegalArgumentException("cluster state key " + KEY + " holds null instead of a ring");
            }
            return ring;
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException(
                    "cluster state key " + KEY + " does not hold a ring: " + e.getOriginalMessage(), e);
        }
    }
}
