package dev.stardust.hypervisor.nbd;

import dev.stardust.hypervisor.libc.LocalListener;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import org.agrona.BufferUtil;

/** Writes to an NBD client's blocking socket. To send several parts without interleaving, hold this object's lock. */
final class SocketOutput {
    private final LocalListener.Connection socket;
    private volatile boolean sending;

    SocketOutput(LocalListener.Connection socket) {
        this.socket = socket;
    }

    /** Sends the whole range. Returns false if the client has disconnected. Does not allocate. */
    synchronized boolean send(long address, long length) {
        sending = true;
        try {
            long done = 0;
            while (done < length) {
                long sent = socket.send(address + done, length - done);
                if (sent < 0) {
                    return false;
                }
                done += sent;
            }
            return true;
        } finally {
            sending = false;
        }
    }

    /** Sends the bytes up to the buffer's position. Returns false if the client has disconnected. */
    boolean send(ByteBuffer written) {
        ByteBuffer copy = ByteBuffer.allocateDirect(written.position()).put(written.flip());
        try {
            return send(BufferUtil.address(copy), copy.capacity());
        } finally {
            Reference.reachabilityFence(copy);
        }
    }

    /** Returns whether a send is in progress. */
    boolean isSending() {
        return sending;
    }
}
