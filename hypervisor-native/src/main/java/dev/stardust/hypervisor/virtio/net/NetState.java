package dev.stardust.hypervisor.virtio.net;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * The saved state of a network device, apart from its queues. The format is in {@code
 * docs/internals/formats-virtio.md}.
 *
 * @param mac the current MAC address, 6 bytes
 * @param linkUp whether the link is up
 */
record NetState(byte[] mac, int mtu, boolean linkUp) {
    static final int VERSION = 1;

    private static final int BYTES = 16;

    byte[] toBytes() {
        return ByteBuffer.allocate(BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(VERSION)
                .put(mac)
                .putShort((short) mtu)
                .putInt(linkUp ? 1 : 0)
                .array();
    }

    /** Parses a saved state. Throws {@link IllegalArgumentException} with the reason if it is invalid. */
    static NetState parse(byte[] bytes) {
        ByteBuffer in = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        require(bytes.length >= Integer.BYTES, "an invalid length of " + bytes.length + " bytes");
        int version = in.getInt();
        require(
                version == VERSION,
                "version " + version + ", but this Stardust release supports only version " + VERSION);
        require(bytes.length == BYTES, "an invalid length of " + bytes.length + " bytes");
        byte[] mac = new byte[NetConfig.MAC_BYTES];
        in.get(mac);
        require((mac[0] & 1) == 0, "a multicast address");
        int mtu = Short.toUnsignedInt(in.getShort());
        int link = in.getInt();
        require(link == 0 || link == 1, "an invalid link status of " + link);
        return new NetState(mac, mtu, link == 1);
    }

    private static void require(boolean condition, String found) {
        if (!condition) {
            throw new IllegalArgumentException("the saved state of a network device cannot be read: it has " + found);
        }
    }
}
