package dev.stardust.cluster.stream;

/**
 * The totals of the data sent or received on a stream. If the receipts of both sides are equal, everything arrived in
 * order.
 *
 * @param frames the number of data frames
 * @param payloadBytes the total size of their payloads
 * @param checksum an order-dependent checksum of their checksums
 */
public record StreamReceipt(long frames, long payloadBytes, long checksum) {
    /** The receipt before the first frame. */
    public static final StreamReceipt NOTHING = new StreamReceipt(0, 0, 0);
}
