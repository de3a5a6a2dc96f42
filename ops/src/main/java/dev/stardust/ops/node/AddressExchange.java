package dev.stardust.ops.node;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.cli.CliException;
import dev.stardust.ops.launch.NodeAddressFile;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.vm.catalog.Picture;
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

    /** Returns the API address of every host as this node knows it, by host id. */
    Map<String, String> known() {
        Map<String, String> all = session.addresses().all();
        all.put(session.identity().hostId(), AddressBook.api(session.address()));
        return all;
    }

    /**
     * Reports this node's address to the peers that have another one, and tries their addresses for the hosts that did not
     * respond.
     *
     * @return whether there was no difference
     */
    boolean compareWith(List<Peers.Peer> responding) {
        String own = AddressBook.api(session.address());
        Map<String, String> silent = new Peers(session, keys).others();
        responding.forEach(peer -> silent.remove(peer.host()));
        Map<String, String> hints = new TreeMap<>();
        List<String> obstacles = new ArrayList<>();
        boolean agreed = true;
        for (Peers.Peer peer : responding) {
            Map<String, String> theirs = peer.standing().addresses();
            if (theirs == null) {
                if (session.formerAddress().isPresent() && !peer.standing().removed()) {
                    session.waitsBecause(
                            "The node at " + peer.address() + " runs an older Stardust, which cannot follow an"
                                    + " address change: upgrade it, or return to the former address");
                    return false;
                }
                continue;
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
            }
        }
        new Peers(session, keys).responding(hints).forEach(peer -> note(peer.host(), peer.address()));
        responding.stream()
                .filter(peer -> peer.standing().member())
                .findFirst()
                .ifPresent(peer -> obstacles.add("The node at " + peer.address()
                        + " has a majority, but its leader has not" + " reached this node at "
                        + session.address().raft() + ". If this lasts, check the firewall with 'stardust doctor'"));
        session.waitsBecause(obstacles.isEmpty() ? null : obstacles.get(0));
        return agreed && hints.isEmpty();
    }

    /** Returns why the peer does not use the address. */
    private Optional<String> announce(Peers.Peer peer, String own) {
        try {
            keys.client(peer.address()).ask(Clusters.RECONNECT, new Nodes.Join(own));
            return Optional.empty();
        } catch (CliException e) {
            return Optional.of("The node at " + peer.address() + " reports: " + e.getMessage());
        }
    }

    /** Uses this address for the host that responds there, and returns that host. */
    Named reconnect(String address) {
        if (!address.matches("[\\w.:\\[\\]-]+:[0-9]{1,5}")) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the address must be HOST:PORT, such as 10.0.0.2:7700, not '" + address + "'");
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
        String before = known().get(found.host());
        if (before == null || !found.cluster().equals(session.identity().cluster())) {
            throw refusal(address, "that node is not a host of this cluster. To add it, use 'stardust up --join'");
        }
        if (found.host().equals(session.identity().hostId())) {
            throw refusal(address, "that is this host. Pass the address of another host");
        }
        if (found.addresses() == null) {
            throw refusal(address, "that node runs an older Stardust. Upgrade it");
        }
        // The caller may have used another name of the machine.
        String now = found.addresses().getOrDefault(found.host(), address);
        String name = Picture.of(session.state()).hostName(found.host());
        if (!now.equals(before)) {
            if (new Peers(session, keys)
                    .responding(Map.of(found.host(), before)).stream()
                            .map(peer -> peer.standing().addresses())
                            .anyMatch(other -> other == null || !now.equals(other.get(found.host())))) {
                throw refusal(
                        address,
                        "host " + name + " still runs at " + before + ". Stop the node whose data directory is a copy");
            }
            note(found.host(), now);
        }
        return new Named(name);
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
