package dev.stardust.cluster.membership;

import dev.stardust.cluster.security.TlsStage;
import java.nio.ByteBuffer;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLEngineResult.Status;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLSession;

/**
 * An SSL engine that can also pass bytes through unencrypted, for a cluster that is switching to TLS. Artery uses one
 * transport for all connections, and this engine lets its TLS transport talk to its plain one, whose frames are the
 * same. The connections are one-way, so plain text closes both directions at once.
 */
final class OptionalTlsEngine extends SSLEngine {
    private final SSLEngine tls;
    private boolean decided;
    private boolean plain;
    private boolean begun;
    private boolean closing;
    private boolean closed;

    private OptionalTlsEngine(SSLEngine tls, boolean plain) {
        this.tls = tls;
        this.plain = plain;
        decided = plain;
    }

    /** Returns a server engine that uses TLS or plain text, whichever the client uses. */
    static SSLEngine either(SSLEngine server) {
        return new OptionalTlsEngine(server, false);
    }

    /** Returns a client engine that uses plain text. */
    static SSLEngine plain(SSLEngine client) {
        return new OptionalTlsEngine(client, true);
    }

    @Override
    public SSLEngineResult wrap(ByteBuffer[] from, int offset, int length, ByteBuffer to) throws SSLException {
        if (!plain) {
            return tls.wrap(from, offset, length, to);
        }
        closed |= closing;
        int bytes = 0;
        for (int i = offset; i < offset + length && !closed; i++) {
            bytes += copy(from[i], to);
        }
        return result(Status.OK, bytes);
    }

    @Override
    public SSLEngineResult unwrap(ByteBuffer from, ByteBuffer[] to, int offset, int length) throws SSLException {
        if (!decided && from.hasRemaining()) {
            decided = true;
            plain = from.get(from.position()) != TlsStage.HANDSHAKE;
        }
        if (!plain) {
            return tls.unwrap(from, to, offset, length);
        }
        int bytes = 0;
        for (int i = offset; i < offset + length && !closed; i++) {
            bytes += copy(from, to[i]);
        }
        return result(
                bytes > 0 ? Status.OK : from.hasRemaining() ? Status.BUFFER_OVERFLOW : Status.BUFFER_UNDERFLOW, bytes);
    }

    private static int copy(ByteBuffer from, ByteBuffer to) {
        int bytes = Math.min(from.remaining(), to.remaining());
        to.put(from.slice(from.position(), bytes));
        from.position(from.position() + bytes);
        return bytes;
    }

    /** Reports FINISHED once, because Pekko sends nothing until a handshake has finished. */
    private SSLEngineResult result(Status status, int bytes) {
        boolean first = !begun && status == Status.OK;
        begun |= first;
        return new SSLEngineResult(
                closed ? Status.CLOSED : status,
                first ? HandshakeStatus.FINISHED : HandshakeStatus.NOT_HANDSHAKING,
                bytes,
                bytes);
    }

    @Override
    public void beginHandshake() throws SSLException {
        if (!plain) {
            tls.beginHandshake();
        }
    }

    @Override
    public HandshakeStatus getHandshakeStatus() {
        if (!plain) {
            return tls.getHandshakeStatus();
        }
        return !closed && (closing || !begun) ? HandshakeStatus.NEED_WRAP : HandshakeStatus.NOT_HANDSHAKING;
    }

    @Override
    public void closeInbound() throws SSLException {
        closed = true;
        if (!plain) {
            tls.closeInbound();
        }
    }

    @Override
    public void closeOutbound() {
        closing = true;
        if (!plain) {
            tls.closeOutbound();
        }
    }

    @Override
    public boolean isInboundDone() {
        return plain ? closed : tls.isInboundDone();
    }

    @Override
    public boolean isOutboundDone() {
        return plain ? closed : tls.isOutboundDone();
    }

    @Override
    public Runnable getDelegatedTask() {
        return tls.getDelegatedTask();
    }

    @Override
    public SSLSession getSession() {
        return tls.getSession();
    }

    @Override
    public String[] getSupportedCipherSuites() {
        return tls.getSupportedCipherSuites();
    }

    @Override
    public String[] getEnabledCipherSuites() {
        return tls.getEnabledCipherSuites();
    }

    @Override
    public void setEnabledCipherSuites(String[] suites) {
        tls.setEnabledCipherSuites(suites);
    }

    @Override
    public String[] getSupportedProtocols() {
        return tls.getSupportedProtocols();
    }

    @Override
    public String[] getEnabledProtocols() {
        return tls.getEnabledProtocols();
    }

    @Override
    public void setEnabledProtocols(String[] protocols) {
        tls.setEnabledProtocols(protocols);
    }

    @Override
    public boolean getUseClientMode() {
        return tls.getUseClientMode();
    }

    @Override
    public void setUseClientMode(boolean client) {
        tls.setUseClientMode(client);
    }

    @Override
    public boolean getNeedClientAuth() {
        return tls.getNeedClientAuth();
    }

    @Override
    public void setNeedClientAuth(boolean need) {
        tls.setNeedClientAuth(need);
    }

    @Override
    public boolean getWantClientAuth() {
        return tls.getWantClientAuth();
    }

    @Override
    public void setWantClientAuth(boolean want) {
        tls.setWantClientAuth(want);
    }

    @Override
    public boolean getEnableSessionCreation() {
        return tls.getEnableSessionCreation();
    }

    @Override
    public void setEnableSessionCreation(boolean enable) {
        tls.setEnableSessionCreation(enable);
    }
}
