package dev.stardust.vm.state;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.network.Subnet;
import java.util.stream.Stream;

/**
 * The layout of the cluster network's addresses. The gateway comes first, and the VMs follow. The last eighth belongs to
 * the hosts, each of which has a slot of four addresses.
 */
public record ClusterSubnet(Subnet whole) {
    private static final int MAX_PREFIX = 24;
    private static final int HOST_SHARE_BITS = 3;
    private static final int SLOT_SIZE = 4;

    /** Returns the cluster's subnet. */
    public static ClusterSubnet of(ClusterState state) {
        return new ClusterSubnet(Subnet.parse(ClusterSetting.NETWORK_SUBNET.in(state)));
    }

    /** Parses a user's value. Fails with USAGE unless it is a private subnet that is large enough. */
    public static ClusterSubnet parse(String text) {
        try {
            Subnet subnet = Subnet.parse(text);
            if (subnet.prefixLength() > MAX_PREFIX
                    || Stream.of("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10")
                            .map(Subnet::parse)
                            .noneMatch(range -> range.contains(subnet.address())
                                    && range.prefixLength() <= subnet.prefixLength())) {
                throw new IllegalArgumentException(
                        "use a private range with a prefix of at most 24 bits, like 10.212.0.0/16");
            }
            return new ClusterSubnet(subnet);
        } catch (IllegalArgumentException e) {
            throw new ClusterException(ErrorCode.USAGE, "invalid network-subnet '" + text + "': " + e.getMessage());
        }
    }

    /** Returns the guests' gateway and name server, which is the same on every host. */
    public int gateway() {
        return whole.address() + 1;
    }

    public int firstVm() {
        return whole.address() + 2;
    }

    public int lastVm() {
        return hostRange().address() - 1;
    }

    public boolean isForVm(int address) {
        return whole.contains(address) && address >= firstVm() && address <= lastVm();
    }

    public Subnet hostRange() {
        int size = 1 << (Integer.SIZE - whole.prefixLength());
        return new Subnet(whole.address() + size - (size >> HOST_SHARE_BITS), whole.prefixLength() + HOST_SHARE_BITS);
    }

    public int slots() {
        return (1 << (Integer.SIZE - hostRange().prefixLength())) / SLOT_SIZE;
    }

    /** Returns the address of a host's router. Guests see it as the client of a published port. */
    public int router(int slot) {
        return hostRange().address() + slot * SLOT_SIZE;
    }

    /** Returns a host's address inside WireGuard. */
    public int wireGuard(int slot) {
        return router(slot) + 1;
    }

    /** Returns the host's own end of the link to its router. */
    public int uplink(int slot) {
        return router(slot) + 2;
    }

    @Override
    public String toString() {
        return whole.toString();
    }
}
