package dev.stardust.vm.network;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.InterfaceNames;
import dev.stardust.vm.spec.network.NetworkException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Creates and deletes the tap devices of one node, whose names share a prefix. Blocks. Not thread-safe. */
final class TapDevices {
    private static final Path TUN = Path.of("/dev/net/tun");

    private final CommandRunner runner;
    private final String prefix;

    /** Unused taps on the NAT bridge, which are kept while it lingers. */
    private final Set<String> spare = new HashSet<>();

    TapDevices(String nodeId, CommandRunner runner) {
        this.runner = runner;
        prefix = InterfaceNames.tapPrefix(nodeId);
    }

    /** Returns a name that none of these interfaces has. */
    String freeName(List<GuestNic> nics) {
        return InterfaceNames.freeTap(prefix, nics.stream().map(GuestNic::tap).collect(Collectors.toSet()));
    }

    /**
     * Deletes the taps of removed interfaces.
     *
     * @param keepsNatTaps whether the taps on the NAT bridge stay as spares
     */
    void release(List<GuestNic> nics, boolean keepsNatTaps) {
        if (keepsNatTaps) {
            nics.stream().filter(GuestNic::behindNat).map(GuestNic::tap).forEach(spare::add);
        }
        delete(nics.stream()
                .map(GuestNic::tap)
                .filter(tap -> tap != null && !spare.contains(tap))
                .toList());
    }

    /** Deletes the spare taps. They are no longer spares even if that fails. */
    void deleteSpares() {
        List<String> unused = List.copyOf(spare);
        spare.clear();
        delete(unused);
    }

    /** Creates the tap of an interface, or reuses a spare one, and connects it to its bridge. */
    void create(GuestNic nic) {
        requireTaps(TUN);
        // Workers have no capabilities, and some kernels let them open only a tap that their user owns.
        String add = "tuntap add dev " + nic.tap() + " mode tap vnet_hdr user " + ProcessUser.id() + "\n";
        runner.run(
                List.of("ip", "-batch", "-"),
                (spare.remove(nic.tap()) ? "" : add) + "link set dev "
                        + nic.tap() + " address " + nic.tapMac() + " mtu " + nic.mtu() + " master " + nic.bridge()
                        + (nic.behindNat() ? " group " + ConnectionLimits.TAP_GROUP : "") + " up\n");
    }

    static void requireTaps(Path device) {
        if (!Files.exists(device)) {
            throw new NetworkException("VM networks need " + device
                    + ", which does not exist: run 'modprobe tun' (in a container, pass the device in), or start"
                    + " the node with --nat passt");
        }
    }

    /** Lists this node's taps that exist. */
    Stream<String> onHost() {
        return HostLinks.taps(runner).names().stream().filter(name -> name.startsWith(prefix));
    }

    /** Deletes these taps, ignoring any that do not exist. */
    void delete(List<String> taps) {
        try {
            deleteAll(taps);
        } catch (NetworkException e) {
            // Some were already gone. Listing all taps is slow, so it is done only now.
            deleteAll(onHost().filter(taps::contains).toList());
        }
    }

    private void deleteAll(List<String> taps) {
        if (!taps.isEmpty()) {
            runner.run(
                    List.of("ip", "-batch", "-"),
                    taps.stream().map(tap -> "link delete dev " + tap + "\n").collect(Collectors.joining()));
        }
    }
}
