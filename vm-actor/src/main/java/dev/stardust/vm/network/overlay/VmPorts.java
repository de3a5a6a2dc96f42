package dev.stardust.vm.network.overlay;

import static dev.stardust.vm.spec.network.Subnet.text;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.vm.network.NetworkNamespace;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The interfaces that connect VMs to the router. Each VM has a veth pair. A container takes its outer end. A confined
 * worker can open only a tap in the host's namespace, so tc passes all frames between that tap and the outer end.
 */
record VmPorts(RouterNames names) {
    /** The kernel holds the packets of a sleeping VM for this many seconds. */
    private static final int HOLD_S = 600;

    private static final int HELD_PACKETS = 256;
    private static final int READ_BYTES = 64 << 10;

    private NetworkNamespace router() {
        return names.namespace();
    }

    /** Returns the addresses of the existing ports, by VM. A port that is incomplete has a name that no VM can have. */
    Map<String, Integer> list() {
        Map<String, Integer> ports = new HashMap<>();
        Links.aliases(router()).forEach((link, vm) -> {
            if (link.startsWith(RouterNames.PORTS)) {
                ports.put(vm.isEmpty() ? "/" + link : vm, RouterNames.addressOfPort(link));
            }
        });
        return ports;
    }

    void create(String vm, int address, int guestAddress, int gateway, int mtu, boolean tap) {
        String outer = names.outerEnd(address);
        String port = RouterNames.port(address);
        String pair = "link add " + outer + " mtu " + mtu + (tap ? "" : " address " + RouterNames.mac(guestAddress))
                + " type veth peer name " + port + " mtu " + mtu + " address " + RouterNames.GATEWAY_MAC + " netns "
                + router().name();
        if (tap) {
            String device = names.tap(address);
            Links.ip(
                    Links.HOST,
                    pair,
                    "tuntap add dev " + device + " mode tap vnet_hdr user " + ProcessUser.id(),
                    "link set " + device + " mtu " + mtu + " up",
                    "link set " + outer + " up");
            Links.join(Links.HOST, device, outer);
        } else {
            Links.ip(Links.HOST, pair);
        }
        Links.ip(
                router(),
                "address add " + text(gateway) + "/32 dev " + port,
                // No ARP request is sent, so only the node can end the wait for a sleeping VM.
                "ntable change name arp_cache dev " + port + " proxy_delay 0 ucast_probes 0 mcast_probes 0 app_probes "
                        + HOLD_S + " queue " + HELD_PACKETS,
                "link set " + port + " up alias " + vm);
    }

    void remove(int address) {
        Links.remove(router(), List.of("link del " + RouterNames.port(address)));
        Links.remove(Links.HOST, List.of("link del " + names.tap(address)));
    }

    /** Drops the packets that wait for a sleeping VM. */
    void dropWaiting(int address) {
        Links.remove(router(), List.of("neigh flush dev " + RouterNames.port(address)));
    }

    /** Returns the addresses of the VMs for which packets wait. The kernel lists their neighbours as incomplete. */
    Set<Integer> waiting() {
        StringBuilder table = new StringBuilder();
        try (FileChannel file = router().open(() -> FileChannel.open(Path.of("/proc/thread-self/net/arp")))) {
            for (ByteBuffer part = ByteBuffer.allocate(READ_BYTES); file.read(part) > 0; part.clear()) {
                table.append(StandardCharsets.US_ASCII.decode(part.flip()));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        Set<Integer> waiting = new HashSet<>();
        table.toString().lines().filter(line -> line.contains(" 0x0 ")).forEach(line -> {
            String device = line.substring(line.lastIndexOf(' ') + 1);
            if (device.startsWith(RouterNames.PORTS)) {
                waiting.add(RouterNames.addressOfPort(device));
            }
        });
        return waiting;
    }
}
