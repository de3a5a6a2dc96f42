package dev.stardust.cluster.membership;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.stardust.cluster.security.Credentials;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLSession;
import org.apache.pekko.remote.artery.tcp.SSLEngineProvider;
import scala.Option;

/**
 * Provides TLS for Pekko remoting between nodes. Any certificate from the cluster's CA is accepted as a node; host
 * names are not checked.
 */
record ArteryTls(Credentials credentials) implements SSLEngineProvider {
    static Config over(Config plain) {
        return ConfigFactory.parseString("pekko.remote.artery.transport = tls-tcp")
                .withFallback(plain);
    }

    @Override
    public SSLEngine createServerSSLEngine(String host, int port) {
        SSLEngine tls = credentials.engine(host, port, false);
        return Credentials.stageOf(credentials).takesPlainText() ? OptionalTlsEngine.either(tls) : tls;
    }

    @Override
    public SSLEngine createClientSSLEngine(String host, int port) {
        SSLEngine tls = credentials.engine(host, port, true);
        return Credentials.stageOf(credentials).dialsTls() ? tls : OptionalTlsEngine.plain(tls);
    }

    @Override
    public Option<Throwable> verifyClientSession(String host, SSLSession session) {
        return Option.empty();
    }

    @Override
    public Option<Throwable> verifyServerSession(String host, SSLSession session) {
        return Option.empty();
    }
}
