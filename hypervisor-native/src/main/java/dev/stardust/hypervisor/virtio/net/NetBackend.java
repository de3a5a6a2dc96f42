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
    /** The size of the header before each frame. */
    int HEADER_BYTES = 12;

    /** The maximum frame size, including the header: an Ethernet header with a VLAN tag and a 65,535-byte IP packet. */
    int MAX_BYTES = HEADER_BYTES + 18 + 65_535;

    /** Returns the {@link NetFeatures} offloads that this backend supports. */
    long offloads();

    /** Restricts frames to the {@link #offloads} that the driver negotiated. */
    void useOffloads(long features);

    /** A descriptor that becomes readable when a frame arrives. */
    int readableFd();

    /** Returns a descriptor that becomes readable when a blocked write should be retried. */
    int writableFd();

    /**
     * Reads the next frame, truncating it if it does not fit.
     *
     * @return the frame's size including the header, 0 if no frame is pending, or a negative errno
     */
    int read(long address, int length);

    /**
     * Sends a frame.
     *
     * @param vectors {@code struct iovec}s of 16 bytes (address and length); the first holds the header, the rest
     *     the frame
     * @return the frame's size including the header, 0 if the write would block, or a negative errno if the frame
     *     is lost
     */
    int write(long vectors, int count);

    /** Continues a partial write. Called when {@link #writableFd} is readable. */
    default void finishWrites() {}

    @Override
    void close();
}
