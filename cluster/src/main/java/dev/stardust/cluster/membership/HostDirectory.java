package dev.stardust.cluster.membership;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.protocol.ClusterMessage;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.Address;
import org.apache.pekko.actor.RootActorPath;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Looks up hosts by id in this node's copy of the cluster state. The key {@code hosts/ID} holds JSON with a {@link
 * HostAddress} under {@code address}. The key {@code alive/ID} exists while the host's lease is valid.
 */
public final class HostDirectory implements HostVerdicts {
    public static final String HOSTS = "hosts/";
    public static final String ALIVE = "alive/";

    /** The key prefix for hosts whose node was stopped on purpose. The key is deleted when the node starts again. */
    public static final String STOPPED = "stopped/";

    /** The key prefix for the last entries of removed hosts. */
    public static final String FORMER = "former-hosts/";

    private static final Logger LOG = LoggerFactory.getLogger(HostDirectory.class);

    private record Parsed(String value, Optional<HostAddress> address) {}

    private final KvStore kvStore;

    /** By key. Every message to a host needs its address, and a search by address reads all entries. */
    private final Map<String, Parsed> parsed = new ConcurrentHashMap<>();

    public HostDirectory(KvStore kvStore) {
        this.kvStore = kvStore;
    }

    /** Returns a host's address. Empty if the host is unknown, or if it is dead and a live host now has its address. */
    public Optional<HostAddress> address(String hostId) {
        return kvStore.now()
                .get(HOSTS + hostId)
                .flatMap(this::addressIn)
                .filter(address -> alive(hostId)
                        || hostAt(address.artery())
                                .filter(other -> !other.equals(hostId) && alive(other))
                                .isEmpty());
    }

    /** Returns a host's name for messages, or its id if the host is unknown. */
    public String name(String hostId) {
        return kvStore.now()
                .get(HOSTS + hostId)
                .map(host -> read(host).path("name").asText(hostId))
                .orElse(hostId);
    }

    /** Returns the host whose actor system has this address. A live host takes precedence over a dead one. */
    public Optional<String> hostAt(Address artery) {
        return idAt(HOSTS, artery);
    }

    private Optional<String> idAt(String prefix, Address artery) {
        return kvStore.now().under(prefix).stream()
                .filter(entry ->
                        addressIn(entry).filter(a -> a.artery().equals(artery)).isPresent())
                .map(entry -> entry.key().substring(prefix.length()))
                .min(Comparator.comparing(id -> !alive(id)));
    }

    /** Whether the host's lease is valid, as far as this node knows. */
    public boolean alive(String hostId) {
        return kvStore.now().get(ALIVE + hostId).isPresent();
    }

    /** Returns the revision at which the host's running node got its lease; empty if the host is not alive. */
    OptionalLong aliveSince(String hostId) {
        return kvStore.now().get(ALIVE + hostId).stream()
                .mapToLong(Entry::modRevision)
                .findFirst();
    }

    /**
     * Returns the Pekko seed nodes: the live hosts, oldest lease first, and this host. Pekko lets only the first seed
     * node found a new cluster, and only if no other responds. Once this node has seen its own lease granted, every
     * older node is in the list. A new or returning host therefore never founds a second cluster just because the
     * others are slow. While no host has a lease, the list is empty, because each host would found its own cluster.
     */
    public List<Address> seedNodes(String selfId, HostAddress self) {
        List<String> living = kvStore.now().under(ALIVE).stream()
                .sorted(Comparator.comparingLong(Entry::modRevision)) // written by the grant, not by renewals
                .map(entry -> entry.key().substring(ALIVE.length()))
                .toList();
        if (living.isEmpty()) {
            return List.of();
        }
        return Stream.concat(living.stream(), Stream.of(selfId))
                .distinct()
                .flatMap(id -> (id.equals(selfId) ? Optional.of(self) : address(id)).stream())
                .map(HostAddress::artery)
                .toList();
    }

    /**
     * Sends a message to an actor on a host, by a path such as {@code /user/host}. Delivery is at most once.
     *
     * @return false if the host is unknown
     */
    public boolean tell(ActorSystem from, String hostId, String actorPath, ClusterMessage message) {
        Optional<HostAddress> address = address(hostId);
        address.ifPresent(to -> from.actorSelection(new RootActorPath(to.artery(), "/") + actorPath.substring(1))
                .tell(message, ActorRef.noSender()));
        return address.isPresent();
    }

    /**
     * A host is dead if it is in the cluster state without a lease. A host must therefore be registered together with
     * its first lease.
     */
    @Override
    public boolean dead(Address artery) {
        return hostAt(artery)
                .or(() -> idAt(FORMER, artery))
                .filter(id -> !alive(id))
                .isPresent();
    }

    private Optional<HostAddress> addressIn(Entry entry) {
        Parsed known = parsed.get(entry.key());
        if (known == null || !known.value().equals(entry.value())) {
            known = new Parsed(entry.value(), parse(entry));
            parsed.put(entry.key(), known);
        }
        return known.address();
    }

    private static JsonNode read(Entry entry) {
        try {
            return JsonMappers.STRICT.readTree(entry.value());
        } catch (JsonProcessingException e) {
            LOG.warn("cluster state key {} is not valid JSON: {}", entry.key(), e.getMessage());
            return MissingNode.getInstance();
        }
    }

    /** Returns the address in a host's entry, or empty if it is invalid. */
    public static Optional<HostAddress> parse(Entry entry) {
        try {
            JsonNode address = read(entry).path("address");
            return address.isMissingNode()
                    ? Optional.empty()
                    : Optional.of(JsonMappers.STRICT.treeToValue(address, HostAddress.class));
        } catch (JsonProcessingException | IllegalArgumentException e) {
            LOG.warn("cluster state key {} has no valid address: {}", entry.key(), e.getMessage());
            return Optional.empty();
        }
    }
}
