package dev.stardust.vm.storage.mirror;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.TlsStage;
import java.io.Closeable;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;

/**
 * Opens the connections between a primary and its standbys. They use the port of the HTTP API, which firewalls already
 * allow between hosts. The client sends {@link #MAGIC} and a mode, the server repeats the mode, and both then start mutual
 * TLS if the cluster uses it.
 *
 * @param credentials null in a cluster without TLS
 */
public record PeerPort(Credentials credentials) {
    /** The first bytes of a connection. The digit is the version of the protocol. */
    public static final String MAGIC = "SDM1";

    private static final byte PLAIN = 'P';
    private static final byte TLS = 'T';
    private static final int HANDSHAKE_MS = 10_000;

    /** The primary pings far more often, and has its own limit for a standby's responses. */
    private static final int SILENCE_MS = 120_000;

    ByteChannel connect(HostAddress host, SocketChannel socket) throws IOException {
        socket.socket().connect(new InetSocketAddress(host.host(), host.httpPort()), HANDSHAKE_MS);
        PeerChannel channel = new PeerChannel(socket, socket, HANDSHAKE_MS);
        try {
            byte mode = Credentials.stageOf(credentials).dialsTls() ? TLS : PLAIN;
            channel.write(ByteBuffer.wrap((MAGIC + (char) mode).getBytes(StandardCharsets.US_ASCII)));
            ByteBuffer response = ByteBuffer.allocate(1);
            channel.read(response);
            if (response.get(0) != mode) {
                throw new IOException("it does not accept copies of replicated disks");
            }
            return secured(channel, mode, true);
        } catch (IOException | RuntimeException e) {
            channel.close();
            throw e;
        }
    }

    /** Takes a connection whose magic and mode have been read. */
    ByteChannel accept(SocketChannel socket, Closeable owner, byte mode) throws IOException {
        TlsStage stage = Credentials.stageOf(credentials);
        if (mode == TLS ? stage == TlsStage.PLAIN : mode != PLAIN || !stage.takesPlainText()) {
            throw new IOException("this node " + stage.text());
        }
        PeerChannel channel = new PeerChannel(socket, owner, HANDSHAKE_MS);
        try {
            channel.write(ByteBuffer.wrap(new byte[] {mode}));
            return secured(channel, mode, false);
        } catch (IOException | RuntimeException e) {
            channel.close();
            throw e;
        }
    }

    private ByteChannel secured(PeerChannel channel, byte mode, boolean client) throws IOException {
        ByteChannel secured = mode == TLS ? new TlsChannel(channel, credentials.engine(null, -1, client)) : channel;
        channel.setTimeout(SILENCE_MS);
        return secured;
    }
}
