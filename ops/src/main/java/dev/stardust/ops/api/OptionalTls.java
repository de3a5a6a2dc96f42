package dev.stardust.ops.api;

import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.TlsStage;
import java.nio.ByteBuffer;
import javax.net.ssl.SSLContext;
import org.eclipse.jetty.http.HttpVersion;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.server.AbstractConnectionFactory;
import org.eclipse.jetty.server.ConnectionFactory;
import org.eclipse.jetty.server.Connector;
import org.eclipse.jetty.server.DetectorConnectionFactory;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.server.HttpConnectionFactory;
import org.eclipse.jetty.server.SecureRequestCustomizer;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.ServerConnector;
import org.eclipse.jetty.server.SslConnectionFactory;
import org.eclipse.jetty.util.component.LifeCycle;
import org.eclipse.jetty.util.ssl.SslContextFactory;

/**
 * Lets the API server accept TLS and plain HTTP on the same port. The TLS classes are loaded on the first TLS
 * connection.
 */
final class OptionalTls extends AbstractConnectionFactory implements ConnectionFactory.Detecting {

    private final ApiAuth auth;
    private SSLContext served;
    private SslConnectionFactory tls;

    private OptionalTls(ApiAuth auth) {
        super("ssl");
        this.auth = auth;
    }

    static Connector connector(Server server, HttpConfiguration http, ApiAuth auth, String host, int port) {
        http.addCustomizer(new SecureRequestCustomizer(false));
        // By default, Jetty takes more acceptors from the small pool of request threads on a host with more CPUs.
        ServerConnector connector = new ServerConnector(
                server,
                /* acceptors= */ 1,
                /* selectors= */ 1,
                new DetectorConnectionFactory(new OptionalTls(auth), new MirrorConnections(auth)),
                new HttpConnectionFactory(http));
        connector.setHost(host);
        connector.setPort(port);
        return connector;
    }

    @Override
    public Detection detect(ByteBuffer first) {
        if (!first.hasRemaining()) {
            return Detection.NEED_MORE_BYTES;
        }
        return first.get(first.position()) == TlsStage.HANDSHAKE && auth.tls().isPresent()
                ? Detection.RECOGNIZED
                : Detection.NOT_RECOGNIZED;
    }

    @Override
    public synchronized Connection newConnection(Connector connector, EndPoint endPoint) {
        // The node gets a new context at each stage of the switch to TLS, and only the last one follows a rotation.
        SSLContext current = auth.tls().orElseThrow();
        if (!current.equals(served)) {
            SslContextFactory.Server contexts = new SslContextFactory.Server();
            contexts.setSslContext(current);
            contexts.setIncludeProtocols(Credentials.PROTOCOL);
            contexts.setWantClientAuth(true); // Other nodes present their host keys.
            tls = new SslConnectionFactory(contexts, HttpVersion.HTTP_1_1.asString());
            LifeCycle.start(tls);
            served = current;
        }
        return tls.newConnection(connector, endPoint);
    }
}
