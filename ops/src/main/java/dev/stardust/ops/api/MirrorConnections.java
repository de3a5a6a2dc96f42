package dev.stardust.ops.api;

import dev.stardust.vm.storage.mirror.PeerPort;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import org.eclipse.jetty.io.AbstractConnection;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.server.AbstractConnectionFactory;
import org.eclipse.jetty.server.ConnectionFactory;
import org.eclipse.jetty.server.Connector;

/** Recognizes the connections of {@link PeerPort} on the API's port, and hands their sockets over to the node. */
final class MirrorConnections extends AbstractConnectionFactory implements ConnectionFactory.Detecting {
    private static final ByteBuffer MAGIC = StandardCharsets.US_ASCII.encode(PeerPort.MAGIC);

    private final ApiAuth auth;

    MirrorConnections(ApiAuth auth) {
        super("mirror");
        this.auth = auth;
    }

    @Override
    public Detection detect(ByteBuffer first) {
        int common = Math.min(first.remaining(), MAGIC.remaining());
        if (!first.slice(first.position(), common).equals(MAGIC.slice(0, common))) {
            return Detection.NOT_RECOGNIZED;
        }
        return first.remaining() > common ? Detection.RECOGNIZED : Detection.NEED_MORE_BYTES;
    }

    @Override
    public Connection newConnection(Connector connector, EndPoint endPoint) {
        return configure(new HandedOver(connector, endPoint), connector, endPoint);
    }

    /** It never asks Jetty for more bytes, so Jetty's selector leaves the socket alone. */
    private final class HandedOver extends AbstractConnection implements Connection.UpgradeTo {
        private byte mode;

        HandedOver(Connector connector, EndPoint endPoint) {
            super(endPoint, connector.getExecutor());
        }

        @Override
        public void onUpgradeTo(ByteBuffer first) {
            mode = first.get(first.position() + MAGIC.remaining());
        }

        @Override
        public void onOpen() {
            super.onOpen();
            getEndPoint().setIdleTimeout(0);
            try {
                auth.acceptMirror((SocketChannel) getEndPoint().getTransport(), getEndPoint(), mode);
            } catch (IOException e) {
                getEndPoint().close(e);
            }
        }

        @Override
        public void onFillable() {}
    }
}
