package dev.stardust.vm.guest;

import dev.stardust.vm.guest.agent.GuestAgent;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;

/**
 * Connects the node to a VM's guest agent. The connection uses a Unix socket in the VM's directory: either the host
 * side of a virtio-serial port, or the VM's vsock socket.
 */
public final class AgentConnector {
    public static final String PORT = "agent.sock";

    /** File name of the Unix socket that leads to the guest's vsock ports. */
    public static final String VSOCK = "vsock.sock";

    private static final String CONNECT = "CONNECT 5252\n";
    private static final String CONNECTED = "OK ";
    private static final int MAX_ANSWER_BYTES = 64;

    /**
     * Data written to a port is buffered until the guest opens it, so an agent that starts late can still respond in
     * time.
     */
    private static final long ANSWER_TIMEOUT_MS = 10_000;

    private AgentConnector() {}

    /** Returns whether the directory has a socket that can lead to an agent. */
    static boolean existsIn(Path directory) {
        return Files.exists(directory.resolve(PORT)) || Files.exists(directory.resolve(VSOCK));
    }

    /**
     * Connects and performs the handshake. If the agent does not respond, the connection is closed and its data is
     * discarded.
     *
     * @param directory the VM's directory, which contains the socket
     * @param threads executor for blocking socket calls
     */
    public static CompletionStage<GuestAgent> connect(Path directory, String vm, Executor threads) {
        return CompletableFuture.supplyAsync(
                        () -> {
                            try {
                                return open(directory);
                            } catch (IOException e) {
                                throw new UncheckedIOException(e.getMessage(), e);
                            }
                        },
                        threads)
                .thenCompose(channel -> GuestAgent.connect(channel, vm, ANSWER_TIMEOUT_MS));
    }

    private static SocketChannel open(Path directory) throws IOException {
        Path port = directory.resolve(PORT);
        if (Files.exists(port)) {
            return blocking(connected(port));
        }
        SocketChannel channel = connected(directory.resolve(VSOCK));
        try {
            requestAgentPort(channel);
            return blocking(channel);
        } catch (IOException e) {
            channel.close();
            throw e;
        }
    }

    /**
     * Connects without blocking, because a socket that already has a client accepts another connection but does not
     * serve it.
     */
    private static SocketChannel connected(Path socket) throws IOException {
        SocketChannel channel = SocketChannel.open(java.net.StandardProtocolFamily.UNIX);
        try {
            channel.configureBlocking(false);
            if (!channel.connect(UnixDomainSocketAddress.of(socket))) {
                throw new IOException(socket + " is not accepting connections");
            }
            return channel;
        } catch (IOException e) {
            channel.close();
            throw e;
        }
    }

    private static SocketChannel blocking(SocketChannel channel) throws IOException {
        channel.configureBlocking(true);
        return channel;
    }

    private static void requestAgentPort(SocketChannel channel) throws IOException {
        channel.write(ByteBuffer.wrap(CONNECT.getBytes(StandardCharsets.US_ASCII)));
        StringBuilder answer = new StringBuilder();
        long end = System.nanoTime() + ANSWER_TIMEOUT_MS * 1_000_000;
        try (Selector selector = Selector.open()) {
            channel.register(selector, SelectionKey.OP_READ);
            ByteBuffer one = ByteBuffer.allocate(1);
            while (answer.length() < MAX_ANSWER_BYTES && answer.indexOf("\n") < 0) {
                long leftMs = (end - System.nanoTime()) / 1_000_000;
                if (leftMs <= 0) {
                    throw new IOException("the guest agent did not accept the connection in time");
                }
                selector.select(leftMs);
                selector.selectedKeys().clear();
                // Read single bytes, because everything after the response line belongs to the agent protocol.
                int n = channel.read(one.clear());
                if (n < 0) {
                    throw new IOException("no guest agent is listening in the VM");
                }
                if (n > 0) {
                    answer.append((char) one.get(0));
                }
            }
        }
        if (!answer.toString().startsWith(CONNECTED)) {
            throw new IOException("cannot connect to the guest agent");
        }
    }
}
