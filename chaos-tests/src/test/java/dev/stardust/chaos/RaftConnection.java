package dev.stardust.chaos;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;

/** An idle HTTP/2 connection to the Raft port of a node on this machine (RFC 9113). */
final class RaftConnection implements AutoCloseable {
    private static final int SETTINGS = 4;
    private static final int ACK = 1;

    private final SSLSocket socket;
    private final DataInputStream in;

    RaftConnection(SSLContext tls, int port) throws IOException {
        socket = (SSLSocket) tls.getSocketFactory().createSocket(InetAddress.getLoopbackAddress(), port);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setApplicationProtocols(new String[] {"h2"});
        socket.setSSLParameters(parameters);
        socket.setSoTimeout(60_000);
        in = new DataInputStream(socket.getInputStream());
        socket.getOutputStream().write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
        if (!responds()) {
            throw new IOException("the node has refused the connection");
        }
    }

    /** Whether the node acknowledges empty settings. A ping would not do, because gRPC disconnects a peer that pings often. */
    boolean responds() {
        try {
            socket.getOutputStream().write(new byte[] {0, 0, 0, SETTINGS, 0, 0, 0, 0, 0});
            while (true) {
                int lengthAndType = in.readInt();
                int flags = in.readUnsignedByte();
                in.skipNBytes(Integer.BYTES + (long) (lengthAndType >>> 8));
                if ((lengthAndType & 0xff) == SETTINGS && flags == ACK) {
                    return true;
                }
            }
        } catch (SocketTimeoutException e) {
            throw new AssertionError("the node neither responds nor closes the connection", e);
        } catch (IOException closed) {
            return false;
        }
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
