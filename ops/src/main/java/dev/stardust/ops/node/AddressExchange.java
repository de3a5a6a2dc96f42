package dev.stardust.ops.node;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.setup.launch.NodeAddressFile;
import dev.stardust.vm.state.ClusterState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reconnects hosts whose addresses have changed. It uses HTTP and leaves the Raft membership unchanged, so it needs no
 * quorum and loses no write. A node uses an address only after the host has responded there. Calls block.
 */
record AddressExchange(ClusterSession session, NodeKeys keys) {
    private static final Logger LOG = LoggerFactory.getLogger(AddressExchange.class);

    /** Returns the API address of every host as this node knows it, by host id. A suspected copy reports none. */
    Map<String, String> known() {
        if (session.needsConfirmation()) {
            return Map.of();
        }
        Map<String, String> all = session.addresses().all();
        all.put(session.identity().hostId(), AddressBook.api(session.address()));
        return all;
    }

    /**
     * Reports this node's address to the peers that have another one, and tries their addresses for the hosts that did not
     * respond.
     *
     * @param asked the addresses that were tried, by host id
     * @return whether there was no difference
     */
    boolean compareWith(Map<String, String> asked, List<Peers.Peer> responding) {
        if (session.needsConfirmation()) {
            return false;
        }
        String own = AddressBook.api(session.address());
        Map<String, String> silent = new TreeMap<>(asked);
        responding.forEach(peer -> silent.remove(peer.host()));
        Map<String, String> hints = new TreeMap<>();
        List<String> obstacles = new ArrayList<>();
        boolean agreed = true;
        for (Peers.Peer peer : responding) {
            Map<String, String> theirs = peer.standing().addresses();
            if (theirs == null) {
                continue; // That host has shut this one out.
            }
            silent.forEach((host, address) -> {
                if (!theirs.getOrDefault(host, address).equals(address)) {
                    hints.put(host, theirs.get(host));
                }
            });
        }
        for (Peers.Peer peer : responding) {
            Map<String, String> theirs = peer.standing().addresses();
            if (theirs != null
                    && !theirs.getOrDefault(session.identity().hostId(), own).equals(own)) {
                agreed = false;
                announce(peer, own).ifPresent(obstacles::add);
                if (session.needsConfirmation()) {
                    return false;
                }
            }
        }
        new Peers(session, keys).responding(hints).forEach(this::followHint);
        responding.stream()
                .filter(peer -> peer.standing().member())
                .findFirst()
                .ifPresent(peer -> obstacles.add("The node at " + peer.address()
                        + " has a majority, but its leader has not" + " reached this node at "
                        + session.address().raft() + ". If this lasts, check the firewall with 'stardust doctor'"));
        session.waitsBecause(obstacles.isEmpty() ? null : obstacles.get(0));
        return agreed && hints.isEmpty();
    }

    private void followHint(Peers.Peer peer) {
        try {
            accept(peer.address(), peer.standing());
        } catch (ClusterException e) {
            LOG.debug("ignoring another node's address for host {}: {}", peer.host(), e.getMessage());
        }
    }

    /** Returns why the peer does not use the address. */
    private Optional<String> announce(Peers.Peer peer, String own) {
        try {
            keys.client(peer.address()).ask(Clusters.RECONNECT, new Nodes.Join(own));
            return Optional.empty();
        } catch (CliException e) {
            if (e.detail().kind() == ErrorDetail.Kind.DUPLICATE_HOST) {
                session.handleDuplicate();
            }
            return Optional.of("The node at " + peer.address() + " reports: " + e.getMessage());
        }
    }

    /** Uses this address for the host that responds there, and returns that host. A suspected copy's own address confirms it. */
    Named reconnect(String address) throws IOException {
        if (!address.matches("[\\w.:\\[\\]-]+:[0-9]{1,5}")) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the address must be HOST:PORT, such as 10.0.0.2:7700, not '" + address + "'");
        }
        if (session.needsConfirmation()) {
            String own = AddressBook.api(session.address());
            if (!address.equals(own)) {
                throw refusal(address, unconfirmed(own));
            }
            session.formerAddress()
                    .ifPresent(former -> requireGone(session.identity().hostId(), former, own));
            return new Named(session.confirm());
        }
        Clusters.Standing found;
        try {
            found = keys.client(address).askWith("host=" + session.identity().hostId(), Clusters.STANDING, null);
        } catch (CliException e) {
            throw refusal(
                    address,
                    e.isConnectionFailure()
                            ? "no node of this cluster responds there. Check the address and the firewall"
                            : e.getMessage());
        }
        return accept(address, found);
    }

    private Named accept(String address, Clusters.Standing found) {
        String before = known().get(found.host());
        if (before == null || !found.cluster().equals(session.identity().cluster())) {
            throw refusal(address, "that node is not a host of this cluster. To add it, use 'stardust up --join'");
        }
        if (found.host().equals(session.identity().hostId())) {
            throw refusal(address, "that is this host. Pass the address of another host");
        }

        // The caller may have used another name of the machine.
        String now = found.addresses().get(found.host());
        if (now == null) {
            throw refusal(address, unconfirmed(address));
        }
        if (!now.equals(before)) {
            requireGone(found.host(), before, now);
            note(found.host(), now);
        }
        return new Named(ClusterState.of(session.state()).hostName(found.host()));
    }

    private static String unconfirmed(String address) {
        return "the data directory of the node at " + address
                + " may be a copy. For the remedy, run 'stardust node ls' against that node";
    }

    private void requireGone(String host, String before, String now) {
        if (new Peers(session, keys)
                .responding(Map.of(host, before)).stream()
                        .map(peer -> peer.standing().addresses())
                        .anyMatch(other -> other == null || !now.equals(other.getOrDefault(host, now)))) {
            throw ClusterException.detailed(
                    ErrorCode.REFUSED,
                    "cannot reconnect to " + now + ": the same host still runs at " + before
                            + ". Stop the node whose data directory is a copy",
                    ErrorDetail.Kind.DUPLICATE_HOST.detail());
        }
    }

    private void note(String host, String address) {
        Map<String, String> options = NodeAddressFile.options(address);
        if (session.addresses()
                .note(host, HostAddress.ofPortBase(options.get("bind"), Integer.parseInt(options.get("port-base"))))) {
            LOG.info("the address of host {} has changed to {}", host, address);
        }
    }

    private static ClusterException refusal(String address, String why) {
        return new ClusterException(ErrorCode.REFUSED, "cannot reconnect to " + address + ": " + why);
    }
}
