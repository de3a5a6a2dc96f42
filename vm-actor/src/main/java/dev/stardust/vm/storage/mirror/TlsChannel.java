package dev.stardust.vm.storage.mirror;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLException;

/**
 * TLS over a blocking channel. Unlike an {@code SSLSocket}, its engine is closed when the cluster shuts the peer's key
 * out. One thread may read while another writes.
 */
final class TlsChannel implements ByteChannel {
    /** Each system call carries several records. */
    private static final int RECORDS = 5;

    private final ByteChannel socket;
    private final SSLEngine engine;
    private final ByteBuffer incoming;
    private final ByteBuffer outgoing;
    private final int packetBytes;

    /** Runs the handshake. */
    TlsChannel(ByteChannel socket, SSLEngine engine) throws IOException {
        this.socket = socket;
        this.engine = engine;
        packetBytes = engine.getSession().getPacketBufferSize();
        incoming = ByteBuffer.allocateDirect(RECORDS * packetBytes).flip();
        outgoing = ByteBuffer.allocateDirect(RECORDS * packetBytes);
        engine.beginHandshake();
        ByteBuffer none = ByteBuffer.allocate(packetBytes);
        while (serveEngine() != HandshakeStatus.NOT_HANDSHAKING) {
            if (!unwrap(none)) {
                fill();
            }
        }
    }

    /** Runs the engine's tasks and sends its own messages. Returns what it needs next. */
    private HandshakeStatus serveEngine() throws IOException {
        while (true) {
            HandshakeStatus status = engine.getHandshakeStatus();
            if (status == HandshakeStatus.NEED_TASK) {
                engine.getDelegatedTask().run();
            } else if (status == HandshakeStatus.NEED_WRAP) {
                write(ByteBuffer.allocate(0));
            } else {
                return status;
            }
        }
    }

    private void fill() throws IOException {
        socket.read(incoming.compact());
        incoming.flip();
    }

    /** Returns false if no whole record has arrived. */
    private boolean unwrap(ByteBuffer into) throws IOException {
        return incoming.hasRemaining()
                && checked(engine.unwrap(incoming, into)) != SSLEngineResult.Status.BUFFER_UNDERFLOW;
    }

    private static SSLEngineResult.Status checked(SSLEngineResult result) throws SSLException {
        if (result.getStatus() == SSLEngineResult.Status.CLOSED
                || result.getStatus() == SSLEngineResult.Status.BUFFER_OVERFLOW) {
            throw new SSLException("the TLS connection has ended: " + result.getStatus());
        }
        return result.getStatus();
    }

    /** The buffer must have space for a record. */
    @Override
    public int read(ByteBuffer into) throws IOException {
        int start = into.position();
        while (into.remaining() >= packetBytes) {
            serveEngine();
            if (!unwrap(into)) {
                if (into.position() > start) {
                    break;
                }
                fill();
            }
        }
        return into.position() - start;
    }

    @Override
    public int write(ByteBuffer from) throws IOException {
        int count = from.remaining();
        synchronized (outgoing) {
            do {
                outgoing.clear();
                do {
                    var unused = checked(engine.wrap(from, outgoing));
                } while (from.hasRemaining() && outgoing.remaining() >= packetBytes);
                socket.write(outgoing.flip());
            } while (from.hasRemaining());
        }
        return count;
    }

    @Override
    public boolean isOpen() {
        return socket.isOpen();
    }

    /** Sends no close_notify, which could block. The protocol detects a truncated stream. */
    @Override
    public void close() throws IOException {
        socket.close();
    }
}
