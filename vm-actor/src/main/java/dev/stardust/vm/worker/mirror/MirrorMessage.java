package dev.stardust.vm.worker.mirror;

import java.util.BitSet;

/**
 * The messages between the three roles of a mirror. The <i>source</i> writes to the primary copy, and sends its
 * changes to the <i>primary</i> in the order in which it applies them. The primary forwards them to each
 * <i>standby</i>. Every connection keeps its order. Nobody modifies an array or a set that is in a message.
 *
 * <p>A {@code tag} lets the primary match the source's response with its request.
 */
@SuppressWarnings("ArrayRecordComponent") // A copy of each payload would halve the throughput.
public sealed interface MirrorMessage {
    // From the source, through the primary, to the standbys.

    record Write(long offset, byte[] data) implements MirrorMessage {}

    record Zero(long offset, long length) implements MirrorMessage {}

    /**
     * Requests a sync of all earlier changes. A standby gets it only when it is equal to the primary copy.
     *
     * @param id never decreases
     * @param generation the generation in which the standby is in sync, or is joining; else 0, and from the source
     * @param checkpoint whether the next {@link Clean} refers to this point
     */
    record Flush(long id, long generation, boolean checkpoint) implements MirrorMessage {}

    /** The digests that the primary copy has at this point. The response is {@link Differs}. */
    record Compare(int tag, int region, byte[] digests) implements MirrorMessage {}

    /** The content that the primary copy has at this point. */
    record Repair(int tag, long offset, byte[] data) implements MirrorMessage {}

    // From the source to the primary.

    /** The source's first message. {@code flush} is the id of its latest flush. */
    record Opened(long sizeBytes, String origin, long flush) implements MirrorMessage {}

    /** A sync of the primary copy has failed. */
    record Failed() implements MirrorMessage {}

    // From the primary to the source.

    /** Requests a {@link Compare}. */
    record Digest(int tag, int region) implements MirrorMessage {}

    /** Requests a {@link Repair}. */
    record Fetch(int tag, long offset, int length) implements MirrorMessage {}

    /** Requests a sync of the primary copy, and then a {@link Flush} that is a checkpoint. */
    record Checkpoint() implements MirrorMessage {}

    // From the primary to a standby.

    /**
     * The primary's first message.
     *
     * @param mirror the name of the mirror
     * @param copy the id of the standby's copy
     * @param inSync whether the copy counts as in sync, or may soon
     * @param creates whether the standby may create the copy
     */
    record Hello(
            String mirror, String copy, long generation, boolean inSync, boolean creates, long sizeBytes, String origin)
            implements MirrorMessage {}

    /** Begins the reconciliation, with the primary copy's dirty regions. The standby may become the next primary. */
    record Mark(BitSet dirty) implements MirrorMessage {}

    // From the primary to the source or a standby.

    /** Requests {@link Regions}. */
    record Survey(int tag, boolean withWritten) implements MirrorMessage {}

    /** Every copy has synced up to the last checkpoint. */
    record Clean() implements MirrorMessage {}

    // Responses.

    /** The standby's first message. A {@code blank} copy has never been compared in full. */
    record Welcome(boolean blank) implements MirrorMessage {}

    /** The standby's only message if it cannot take part now. */
    record Refusal(String reason) implements MirrorMessage {}

    /** The dirty regions, and if requested, the regions that may differ from the origin. */
    record Regions(int tag, String origin, BitSet dirty, BitSet written) implements MirrorMessage {}

    /** The pieces of a region in which a standby differs, one bit each. */
    record Differs(int tag, int region, long pieces) implements MirrorMessage {}

    /** The response to a {@link Flush}: from a standby, or from the primary for all standbys. */
    record Synced(long id, long generation) implements MirrorMessage {}

    /** The total bytes of writes and repairs that the sender has finished with on this connection. */
    record Released(long bytes) implements MirrorMessage {}

    /** Returns the bytes by which a message counts against the window. */
    static long weightOf(MirrorMessage message) {
        if (message instanceof Write write) {
            return Math.max(write.data().length, 64);
        }
        if (message instanceof Repair repair) {
            return repair.data().length;
        }
        return message instanceof Zero ? 64 : 0;
    }
}
