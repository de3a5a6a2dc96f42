package dev.stardust.hypervisor.virtio.net;

/** The virtio-net feature bits that this device or its backend can offer (virtio 1.2, section 5.1.3). */
final class NetFeatures {
    /** The device completes checksums that the driver left partial. */
    public static final long CSUM = 1L << 0;

    /** The driver accepts frames with partial checksums. */
    public static final long GUEST_CSUM = 1L << 1;

    static final long MTU = 1L << 3;
    static final long MAC = 1L << 5;

    /** The driver accepts unsegmented TCP over IPv4 frames. */
    public static final long GUEST_TSO4 = 1L << 7;

    /** The driver accepts unsegmented TCP over IPv6 frames. */
    public static final long GUEST_TSO6 = 1L << 8;

    /** The device segments large TCP over IPv4 frames. */
    public static final long HOST_TSO4 = 1L << 11;

    /** The device segments large TCP over IPv6 frames. */
    public static final long HOST_TSO6 = 1L << 12;

    static final long MRG_RXBUF = 1L << 15;
    static final long STATUS = 1L << 16;
    static final long CTRL_VQ = 1L << 17;
    static final long CTRL_RX = 1L << 18;
    static final long GUEST_ANNOUNCE = 1L << 21;
    static final long CTRL_MAC_ADDR = 1L << 23;

    /** All offloads that a backend may support. */
    static final long OFFLOADS = CSUM | GUEST_CSUM | GUEST_TSO4 | GUEST_TSO6 | HOST_TSO4 | HOST_TSO6;

    private NetFeatures() {}
}
