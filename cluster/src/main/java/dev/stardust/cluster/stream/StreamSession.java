package dev.stardust.cluster.stream;

import com.fasterxml.jackson.annotation.JsonInclude;

/**
 * The connection details that a stream's receiver gives to its sender. A session is used only once; after a failure the
 * sender must request a new one.
 *
 * @param endpoint the UDP {@code HOST:PORT} of the receiver's media driver
 * @param streamId the stream's id, unique at that endpoint
 * @param sessionId the Aeron session that the receiver listens to; its driver drops all others
 * @param token a secret that every frame must carry
 * @param mtuBytes the largest datagram payload, a multiple of 32 from 1408 to 65504
 * @param secret the encryption secret; null for an unencrypted stream
 * @param lowOnSpace true if the receiver's disk has no space for large term buffers; null otherwise, and from an older
 *     node
 */
public record StreamSession(
        String endpoint,
        int streamId,
        int sessionId,
        long token,
        int mtuBytes,
        String secret,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean lowOnSpace) {
    public static final int MIN_MTU_BYTES = 1408;
    public static final int MAX_MTU_BYTES = 65504;

    public StreamSession {
        if (!endpoint.matches("(\\[[0-9a-fA-F:.]+]|[0-9A-Za-z._-]+):[0-9]{1,5}")) {
            throw new IllegalArgumentException("stream endpoint '" + endpoint + "' is not HOST:PORT");
        }
        checkMtu(mtuBytes);
    }

    static void checkMtu(int mtuBytes) {
        if (mtuBytes < MIN_MTU_BYTES || mtuBytes > MAX_MTU_BYTES || mtuBytes % 32 != 0) {
            throw new IllegalArgumentException("MTU " + mtuBytes + " is not a multiple of 32 from " + MIN_MTU_BYTES
                    + " to " + MAX_MTU_BYTES + " bytes");
        }
    }

    /** Omits the token, which is a secret. */
    @Override
    public String toString() {
        return "stream " + streamId + " to " + endpoint;
    }
}
