package dev.stardust.ops.tools.ssh;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.spec.ECGenParameterSpec;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.sshd.common.SshConstants;
import org.apache.sshd.common.channel.Channel;
import org.apache.sshd.common.channel.ChannelFactory;
import org.apache.sshd.common.cipher.BuiltinCiphers;
import org.apache.sshd.common.compression.BuiltinCompressions;
import org.apache.sshd.common.global.KeepAliveHandler;
import org.apache.sshd.common.kex.BuiltinDHFactories;
import org.apache.sshd.common.keyprovider.KeyPairProvider;
import org.apache.sshd.common.session.Session;
import org.apache.sshd.common.signature.BuiltinSignatures;
import org.apache.sshd.common.util.buffer.Buffer;
import org.apache.sshd.common.util.buffer.ByteArrayBuffer;
import org.apache.sshd.core.CoreModuleProperties;
import org.apache.sshd.server.ServerBuilder;
import org.apache.sshd.server.SshServer;
import org.apache.sshd.server.auth.AbstractUserAuth;
import org.apache.sshd.server.auth.AbstractUserAuthFactory;
import org.apache.sshd.server.auth.UserAuth;
import org.apache.sshd.server.session.ServerSession;
import org.apache.sshd.server.session.SessionFactory;

/**
 * Serves one SSH connection on a pair of streams, as the {@code ProxyCommand} of an SSH client. It opens no socket, so
 * the client needs no credentials: the node checks the caller's token on each request.
 */
public final class SshProxy {
    /** OpenSSH reports that its output is closed only to a server whose name starts like its own. */
    private static final String IDENTIFICATION = "OpenSSH_compatible_Stardust";

    private static final int READ_BYTES = 64 << 10;

    private final AgentSessions agent;
    private final Consumer<String> warnings;
    private final boolean warningsVisible;
    private volatile GuestLogin login;
    private volatile boolean closing;

    /** Runs without {@code start}, which would listen on a port and set timeouts for idle connections. */
    private static final class Server extends SshServer {
        SessionFactory sessions() {
            checkConfig();
            return createSessionFactory();
        }
    }

    private record ChannelType(String name, Supplier<Channel> channels) implements ChannelFactory {
        @Override
        public String getName() {
            return name;
        }

        @Override
        public Channel createChannel(Session session) {
            return channels.get();
        }
    }

    /** The method "none", which every client tries first. It succeeds if the guest accepts the login. */
    private final class TokenAuthentication extends AbstractUserAuthFactory {
        TokenAuthentication() {
            super("none");
        }

        @Override
        public UserAuth createUserAuth(ServerSession session) {
            return new AbstractUserAuth(getName()) {
                @Override
                protected Boolean doAuth(Buffer buffer, boolean first) {
                    return logIn(session, getUsername());
                }
            };
        }
    }

    /**
     * Creates a proxy for one connection.
     *
     * @param warningsVisible whether the user sees the warnings. They then include the reason for a disconnect
     */
    public SshProxy(AgentSessions agent, Consumer<String> warnings, boolean warningsVisible) {
        this.warningsVisible = warningsVisible;
        this.agent = agent;
        this.warnings = warnings;
    }

    /** Serves the connection until the client closes it, and then kills its commands. */
    public void serve(InputStream in, OutputStream out) throws IOException {
        // The JDK has all algorithms, and verifying Bouncy Castle's jar would delay each connection.
        System.setProperty("org.apache.sshd.security.registrars", "none");
        PipeTransport transport = new PipeTransport(out);
        try (Server server = server()) {
            SessionFactory sessions = server.sessions();
            sessions.sessionCreated(transport);
            byte[] buffer = new byte[READ_BYTES];
            int length;
            while (transport.isOpen() && (length = in.read(buffer)) >= 0) {
                sessions.messageReceived(transport, new ByteArrayBuffer(buffer, 0, length));
            }
        } catch (Exception e) {
            // A client that exits while output is on its way is no error.
            if (transport.isOpen()) {
                throw new IOException("the SSH connection to VM " + agent.vm() + " failed: " + e.getMessage(), e);
            }
        } finally {
            killCommands();
        }
    }

    /** Kills the connection's processes in the guest. Thread-safe. */
    public void killCommands() {
        closing = true;
        if (login != null) {
            login.close();
        }
    }

    private Server server() throws GeneralSecurityException {
        Server server = new Server();
        ServerBuilder.builder()
                .factory(() -> server)
                .keyExchangeFactories(List.of(
                        ServerBuilder.DH2KEX.apply(BuiltinDHFactories.curve25519),
                        ServerBuilder.DH2KEX.apply(BuiltinDHFactories.ecdhp256)))
                .signatureFactories(List.of(BuiltinSignatures.nistp256))
                .cipherFactories(
                        List.of(BuiltinCiphers.cc20p1305_openssh, BuiltinCiphers.aes128ctr, BuiltinCiphers.aes128gcm))
                .compressionFactories(List.of(BuiltinCompressions.none))
                .globalRequestHandlers(List.of(KeepAliveHandler.INSTANCE))
                .channelFactories(List.of(
                        new ChannelType("session", () -> new SessionChannel(login)),
                        new ChannelType("direct-tcpip", () -> ForwardChannel.toPort(login, warnings)),
                        new ChannelType(
                                "direct-streamlocal@openssh.com", () -> ForwardChannel.toUnixSocket(login, warnings))))
                .build();
        server.setKeyPairProvider(KeyPairProvider.wrap(hostKey()));
        server.setUserAuthFactories(List.of(new TokenAuthentication()));
        CoreModuleProperties.SERVER_IDENTIFICATION.set(server, IDENTIFICATION);
        CoreModuleProperties.WINDOW_SIZE.set(server, GuestChannel.WINDOW_BYTES);
        return server;
    }

    /** The protocol requires a key, but nobody can intercept a pipe between a process and its child. */
    private static KeyPair hostKey() throws GeneralSecurityException {
        KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
        generator.initialize(new ECGenParameterSpec("secp256r1"));
        return generator.generateKeyPair();
    }

    private boolean logIn(ServerSession session, String user) {
        try {
            login = GuestLogin.open(agent, user);
            var unused = login.lost().thenAccept(reason -> disconnect(session, reason));
            return true;
        } catch (IOException e) {
            disconnect(session, e.getMessage());
            return false;
        }
    }

    /** OpenSSH prefixes a disconnect message with "Received disconnect from UNKNOWN", so that is only the fallback. */
    private void disconnect(ServerSession session, String message) {
        if (closing || !session.isOpen()) {
            return;
        }
        try {
            if (warningsVisible) {
                warnings.accept(message);
                session.getIoSession().shutdownOutputStream();
                session.close(true);
            } else {
                session.disconnect(SshConstants.SSH2_DISCONNECT_SERVICE_NOT_AVAILABLE, "stardust: " + message);
            }
        } catch (IOException e) {
            session.close(true);
        }
    }
}
