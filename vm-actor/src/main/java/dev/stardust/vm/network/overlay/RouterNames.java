package dev.stardust.vm.network.overlay;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.vm.network.NetworkNamespace;
import java.nio.file.Path;
import java.util.HexFormat;

/**
 * The names of a node's objects on its machine. They follow from the host's id, so several nodes can share a machine,
 * and a restarted node finds its own objects.
 */
record RouterNames(String id) {
    /** The start of the name of every node's uplink, on the host's side. */
    static final String UPLINKS = "sdu";

    // Inside the router.
    static final String UPLINK = "uplink";
    static final String TUNNEL = "tunnel";
    static final String PORTS = "vm";

    /** The same on every host, so that a migrated guest's ARP entries stay valid. */
    static final String GATEWAY_MAC = "02:53:44:00:00:02";

    private static final int ID_DIGITS = 7;

    static RouterNames of(String hostId) {
        return new RouterNames(Sha256.of(hostId).substring(0, ID_DIGITS));
    }

    NetworkNamespace namespace() {
        return new NetworkNamespace("stardust-" + id);
    }

    /** Like the router itself, this directory lasts until the host reboots. */
    Path directory() {
        return Path.of("/run/stardust-router-" + id);
    }

    Path proxyDirectory() {
        return directory().resolve("proxy");
    }

    String hostTable() {
        return "stardust_router_" + id;
    }

    String uplink() {
        return UPLINKS + id;
    }

    String wireGuard() {
        return "sdw" + id;
    }

    String tap(int address) {
        return "sd" + id + "c" + suffix(address);
    }

    /** Returns the name of the end of a VM's veth pair that is outside the router. */
    String outerEnd(int address) {
        return "sd" + id + "v" + suffix(address);
    }

    /** An interface name has at most 15 characters, and a subnet at most 24 bits. */
    private static String suffix(int address) {
        return Integer.toString(address & 0xff_ffff, Character.MAX_RADIX);
    }

    /** Returns the name of the router's end of a VM's veth pair. */
    static String port(int address) {
        return PORTS + HexFormat.of().toHexDigits(address);
    }

    static int addressOfPort(String port) {
        return HexFormat.fromHexDigits(port.substring(PORTS.length()));
    }

    /** Returns the MAC address of a VM or a router. */
    static String mac(int address) {
        return "02:53:" + HexFormat.of().toHexDigits(address).replaceAll("(..)(?!$)", "$1:");
    }
}
