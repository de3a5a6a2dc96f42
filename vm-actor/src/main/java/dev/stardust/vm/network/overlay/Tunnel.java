package dev.stardust.vm.network.overlay;

import static dev.stardust.vm.spec.network.Subnet.text;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.vm.network.NetworkNamespace;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RouterEntry;
import java.io.IOException;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;

/**
 * The router's VXLAN device, optionally inside WireGuard. WireGuard alone would drop the packets that a VM's former host
 * forwards. The outer device is created on the host and moved into the router, so its UDP socket stays on the host.
 */
final class Tunnel {
    /** The port of VXLAN inside WireGuard. */
    static final int INNER_PORT = 4789;

    // The VXLAN device and the other end of the veth, if the router's tunnel is a veth: see createBehindVeth.
    private static final String VXLAN = "vxlan";
    private static final String VETH_END = "tunnel-end";

    /** A guest's flows choose the source port, and each port takes an entry in the connection-tracking tables of two hosts. */
    private static final String SOURCE_PORTS = "49152 49216";

    private static final int VNI = 21_316;
    private static final int VXLAN_BYTES = 50;
    private static final int WIREGUARD_BYTES = 80;
    private static final String OPT_OUT =
            "or send the traffic unencrypted with 'stardust cluster set network-encryption off'";

    private final RouterNames names;
    private final NetworkNamespace router;
    private String publicKey;

    /** The alias of the existing device; null if it is unknown. */
    private String shape;

    private Map<String, RouterEntry> peers;
    private boolean sharesMachine;

    Tunnel(RouterNames names) {
        this.names = names;
        router = names.namespace();
    }

    /**
     * Returns whether the routers of a cluster with TLS use WireGuard. Within one machine they need it only if the user has
     * asked for it, because only root can read the packets there, and {@link HostRules} drops those of programs. All hosts
     * must reach the same result, so this depends on their addresses, not on the interfaces of this machine.
     *
     * @param resolve returns the IPv4 address for the name of a host
     */
    static boolean needsEncryption(ClusterState state, Function<String, Optional<String>> resolve) {
        if (state.hosts().size() < 2 || !ClusterSetting.NETWORK_ENCRYPTION.isOn(state)) {
            return false;
        }
        long machines = state.hosts().values().stream()
                .map(host -> host.address().host())
                .map(name -> resolve.apply(name).orElse(name))
                .map(address -> address.startsWith("127.") ? "loopback" : address)
                .distinct()
                .count();
        return machines > 1
                || state.find(Kind.SETTINGS, ClusterSetting.NETWORK_ENCRYPTION.label())
                        .isPresent()
                || state.hosts().values().stream().anyMatch(host -> host.level() < HostEntry.SAFE_DEFAULTS_LEVEL);
    }

    /** Returns the bytes that the tunnel adds to each packet. */
    static int overhead(boolean encrypted) {
        return VXLAN_BYTES + (encrypted ? WIREGUARD_BYTES : 0);
    }

    /** Returns this host's WireGuard key. A new one is generated after each reboot, so none is stored on disk. */
    String publicKey() {
        if (publicKey == null) {
            if (Programs.find("wg").isEmpty()) {
                throw new NetworkException(
                        "encrypting its traffic needs the package wireguard-tools. Install it, " + OPT_OUT);
            }
            publicKey = Links.HOST.run(List.of("wg", "pubkey"), privateKey()).strip();
        }
        return publicKey;
    }

    private String privateKey() {
        Path file = names.directory().resolve("wireguard.key");
        try {
            if (!Files.exists(file)) {
                Files.createDirectories(names.directory());
                AtomicWrite.to(file)
                        .viaPrivateFile("key", ".tmp")
                        .withoutReplacing()
                        .write(Links.HOST.run("wg", "genkey"));
            }
            return Files.readString(file).strip();
        } catch (IOException e) {
            throw new NetworkException("cannot store the WireGuard key in " + file + ": " + e.getMessage(), e);
        }
    }

    /** Makes the next {@link #apply} look at the kernel's state. */
    void forget() {
        shape = null;
        peers = null;
    }

    /** Makes the next {@link #apply} replace the tunnel if wireguard-go has exited. Returns whether it has. */
    boolean checkWireGuard() {
        boolean lost = publicKey != null
                && shape != null
                && shape.endsWith(publicKey)
                && !router.open(() -> Files.readString(Path.of("/proc/thread-self/net/dev")))
                        .contains(names.wireGuard());
        if (lost) {
            forget();
        }
        return lost;
    }

    /** Returns whether the device was replaced or removed, which has deleted its routes. */
    boolean apply(RouterPlan plan) {
        RouterEntry own = plan.own();
        if (!plan.routers().equals(peers)) {
            sharesMachine =
                    !plan.isEncrypted() && plan.peers().values().stream().anyMatch(Tunnel::isOnThisMachine);
        }
        String kind = plan.isEncrypted() ? own.publicKey() : sharesMachine ? "shared" : "plain";
        String wanted =
                plan.routers().size() == 1 || own.lacksTunnel() ? "" : own.address() + ":" + own.port() + "," + kind;
        if (shape == null) {
            Map<String, String> links = Links.aliases(router);
            boolean lostWireGuard = plan.isEncrypted() && !links.containsKey(names.wireGuard());
            shape = links.containsKey(RouterNames.TUNNEL) && lostWireGuard
                    ? "broken"
                    : links.getOrDefault(RouterNames.TUNNEL, "");
        }
        boolean replaced = !wanted.equals(shape);
        if (replaced) {
            forget();
            remove(names);
            if (!wanted.isEmpty()) {
                create(plan, wanted);
            }
            shape = wanted;
        }
        if (!wanted.isEmpty() && !plan.routers().equals(peers)) {
            connect(plan);
            peers = plan.routers();
        }
        return replaced;
    }

    /** wireguard-go exits when its device is deleted. */
    static void remove(RouterNames names) {
        Links.remove(
                names.namespace(),
                List.of("link del " + RouterNames.TUNNEL, "link del " + VXLAN, "link del " + names.wireGuard()));
    }

    private void create(RouterPlan plan, String alias) {
        RouterEntry own = plan.own();
        String device = "link add " + RouterNames.TUNNEL + " address " + RouterNames.mac(plan.ownAddress());
        String vxlan = " type vxlan id " + VNI + " srcport " + SOURCE_PORTS + " nolearning local ";
        if (plan.isEncrypted()) {
            String inner = text(plan.subnet().wireGuard(own.slot()));
            createWireGuard(own);
            Links.ip(
                    router,
                    "address add " + inner + "/32 dev " + names.wireGuard(),
                    device + vxlan + inner + " dstport " + INNER_PORT);
        } else if (sharesMachine) {
            Links.ip(
                    Links.HOST,
                    "link add name " + VXLAN + " netns " + router.name() + vxlan + own.address() + " dstport "
                            + own.port());
            createBehindVeth(device);
        } else {
            Links.ip(Links.HOST, device + " netns " + router.name() + vxlan + own.address() + " dstport " + own.port());
        }
        try {
            if (plan.isEncrypted()) {
                configureWireGuard(plan);
                Links.ip(router, "link set " + names.wireGuard() + " up");
            }
            if (sharesMachine) {
                Links.ip(router, "link set " + VXLAN + " up", "link set " + VETH_END + " up");
            }
            Links.ip(
                    router,
                    "address add " + text(plan.ownAddress()) + "/32 dev " + RouterNames.TUNNEL,
                    "link set " + RouterNames.TUNNEL + " up",
                    "link set " + RouterNames.TUNNEL + " alias " + alias);
        } catch (NetworkException e) {
            throw new NetworkException(
                    "cannot open the tunnel on UDP port " + own.port()
                            + ". If another program uses the port, stop it or choose another --port-base: "
                            + e.getMessage(),
                    e);
        }
    }

    private static boolean isOnThisMachine(RouterEntry peer) {
        try {
            InetAddress address = InetAddress.getByName(peer.address());
            return address.isLoopbackAddress() || NetworkInterface.getByInetAddress(address) != null;
        } catch (IOException e) {
            throw new NetworkException("cannot list the host's addresses: " + e.getMessage(), e);
        }
    }

    /**
     * Within one machine the kernel hands a packet straight to the other VXLAN device, together with the route and the
     * connection that the sending router attached to it. The packet would loop. Passing through a veth removes both.
     */
    private void createBehindVeth(String addTunnel) {
        Links.ip(router, addTunnel + " type veth peer name " + VETH_END);
        Links.join(router, VETH_END, VXLAN);
    }

    private void createWireGuard(RouterEntry own) {
        String name = names.wireGuard();
        if (Links.attempt(
                () -> Links.ip(Links.HOST, "link add " + name + " netns " + router.name() + " type wireguard"))) {
            return;
        }
        if (Programs.find("wireguard-go").isEmpty()) {
            throw new NetworkException("its kernel lacks WireGuard. Install the package wireguard-go, " + OPT_OUT);
        }
        Links.remove(Links.HOST, List.of("link del " + name));
        // It exits if the socket of its predecessor disappears after it has started.
        Router.await(() -> !Files.exists(Path.of("/run/wireguard", name + ".sock")), 2);
        Links.HOST.run("setsid", "wireguard-go", name);
        // wireguard-go can read the MTU only while the device is in its own namespace.
        Links.ip(Links.HOST, "link set " + name + " mtu " + (own.mtu() - WIREGUARD_BYTES));
        Links.HOST.run("wg", "show", name, "listen-port");
        Links.ip(Links.HOST, "link set " + name + " netns " + router.name());
    }

    private void configureWireGuard(RouterPlan plan) {
        StringBuilder config = new StringBuilder("[Interface]\nPrivateKey=" + privateKey() + "\nListenPort="
                + plan.own().port() + "\n");
        plan.peers()
                .values()
                .forEach(peer -> config.append(
                        "[Peer]\nPublicKey=" + peer.publicKey() + "\nEndpoint=" + peer.address() + ":" + peer.port()
                                + "\nAllowedIPs=" + text(plan.subnet().wireGuard(peer.slot())) + "/32\n"));
        router.run(List.of("wg", "syncconf", names.wireGuard(), "/dev/stdin"), config.toString());
    }

    private void connect(RouterPlan plan) {
        List<String> links = new ArrayList<>();
        List<String> destinations = new ArrayList<>();
        if (plan.isEncrypted()) {
            configureWireGuard(plan);
            links.add("link set " + names.wireGuard() + " mtu " + (plan.pathMtu() - WIREGUARD_BYTES));
        }
        for (String device :
                sharesMachine ? List.of(RouterNames.TUNNEL, VETH_END, VXLAN) : List.of(RouterNames.TUNNEL)) {
            links.add("link set " + device + " mtu " + (plan.pathMtu() - overhead(plan.isEncrypted())));
        }
        for (RouterEntry peer : plan.peers().values()) {
            String inner = text(plan.subnet().wireGuard(peer.slot()));
            if (plan.isEncrypted()) {
                links.add("route replace " + inner + " dev " + names.wireGuard());
            }
            destinations.add("fdb replace " + RouterNames.mac(plan.subnet().router(peer.slot())) + " dev "
                    + (sharesMachine ? VXLAN : RouterNames.TUNNEL) + " dst "
                    + (plan.isEncrypted() ? inner : peer.address() + " port " + peer.port()) + " self permanent");
        }
        Links.batch(router, "ip", links);
        Links.batch(router, "bridge", destinations);
    }
}
