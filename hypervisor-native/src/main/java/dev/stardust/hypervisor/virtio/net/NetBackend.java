package dev.stardust.hypervisor.virtio.net;

/**
 * The host side of a virtio-net device. It sends and receives whole Ethernet frames, each preceded by a {@code struct
 * virtio_net_hdr_v1} of {@link #HEADER_BYTES} (virtio 1.2, section 5.1.6). This interface keeps the device independent
 * of host networking.
 *
 * <p>One thread at a time reads and writes. These calls must not block, throw or allocate. Addresses are native
 * addresses that the caller has validated.
 */
public interface NetBackend extends AutoCloseable {
    /** Bytes before each frame. */
    int HEADER_BYTES = 12;

    /** Most bytes of a frame with its header: an Ethernet header with a VLAN tag, and an IP packet of 64 KiB - 1. */
    int MAX_BYTES = HEADER_BYTES + 18 + 65_535;

    /** The offloads of {@link NetFeatures} that it is capable of. */
    long offloads();

    /** Restricts frames to the {@link #offloads} that the driver negotiated. */
    void useOffloads(long features);

    /** A descriptor that becomes readable when a frame arrives. */
    int readableFd();

    /** A descriptor that becomes readable when a frame that was not taken is worth another try. */
    int writableFd();

    /**
     * Takes the next frame that arrived; what does not fit is cut off.
     *
     * @return its bytes with the header, 0 if there is none now, or a negated error number
     */
    int read(long address, int length);

    /**
     * Sends a frame.
     *
     * @param vectors {@code struct iovec}s, 16 bytes each: address and length; the first is the header, the others
     *     together the frame
     * @return its bytes with the header, 0 if it cannot be taken now, or a negated error number if it is lost
     */
    int write(long vectors, int count);

    /** Continues a partial write. Called when {@link #writableFd} is readable. */
    default void finishWrites() {}

    @Override
    void close();
}
