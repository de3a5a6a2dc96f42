package dev.stardust.cluster.kv;

import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.TlsStage;
import java.util.List;
import javax.net.ssl.SSLException;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.thirdparty.io.grpc.netty.GrpcHttp2ConnectionHandler;
import org.apache.ratis.thirdparty.io.grpc.netty.GrpcSslContexts;
import org.apache.ratis.thirdparty.io.grpc.netty.InternalProtocolNegotiator.ProtocolNegotiator;
import org.apache.ratis.thirdparty.io.grpc.netty.InternalProtocolNegotiators;
import org.apache.ratis.thirdparty.io.grpc.netty.ProtocolNegotiationEvent;
import org.apache.ratis.thirdparty.io.netty.buffer.ByteBuf;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandler;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandlerContext;
import org.apache.ratis.thirdparty.io.netty.handler.codec.ByteToMessageDecoder;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.ClientAuth;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslContext;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslContextBuilder;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslProvider;
import org.apache.ratis.thirdparty.io.netty.util.AsciiString;

/**
 * Configures TLS between Raft peers. Ratis supports either TLS or plain text, so while a cluster switches to TLS, a
 * custom negotiator accepts both on one port.
 */
final class RaftTls {
    private RaftTls() {}

    /** Configures the server and the clients for the {@link TlsStage} of the credentials. */
    static void configure(Parameters parameters, Credentials credentials) throws SSLException {
        TlsStage stage = Credentials.stageOf(credentials);
        if (stage.dialsTls()) {
            GrpcConfigKeys.TLS.setConf(parameters, new GrpcTlsConfig(credentials, credentials.trust(), true));
        }
        if (stage.takesPlainText()) {
            SslContext tls = GrpcSslContexts.configure(
                            SslContextBuilder.forServer(credentials)
                                    .clientAuth(ClientAuth.REQUIRE)
                                    .trustManager(credentials.trust()),
                            SslProvider.OPENSSL)
                    .build();
            GrpcConfigKeys.Server.setServicesCustomizer(
                    parameters,
                    (server, types) -> server.protocolNegotiator(new Either(
                            InternalProtocolNegotiators.serverTls(tls),
                            InternalProtocolNegotiators.serverPlaintext())));
        }
    }

    private record Either(ProtocolNegotiator tls, ProtocolNegotiator plain) implements ProtocolNegotiator {
        @Override
        public AsciiString scheme() {
            return tls.scheme();
        }

        @Override
        public ChannelHandler newHandler(GrpcHttp2ConnectionHandler grpc) {
            return new FirstByte(this, grpc);
        }

        @Override
        public void close() {
            tls.close();
            plain.close();
        }
    }

    /** Replaces itself with the TLS or the plain text handler, depending on the first byte. */
    private static final class FirstByte extends ByteToMessageDecoder {
        private final Either either;
        private final GrpcHttp2ConnectionHandler grpc;

        /** The event that starts a handler. gRPC fires it before anything is read. */
        private Object start;

        FirstByte(Either either, GrpcHttp2ConnectionHandler grpc) {
            this.either = either;
            this.grpc = grpc;
        }

        @Override
        public void userEventTriggered(ChannelHandlerContext context, Object event) throws Exception {
            if (event instanceof ProtocolNegotiationEvent) {
                start = event;
            } else {
                super.userEventTriggered(context, event);
            }
        }

        @Override
        protected void decode(ChannelHandlerContext context, ByteBuf in, List<Object> out) {
            ProtocolNegotiator chosen =
                    in.getByte(in.readerIndex()) == TlsStage.HANDSHAKE ? either.tls() : either.plain();
            context.pipeline().addAfter(context.name(), null, chosen.newHandler(grpc));
            context.fireUserEventTriggered(start);
            context.pipeline().remove(this);
        }
    }
}
