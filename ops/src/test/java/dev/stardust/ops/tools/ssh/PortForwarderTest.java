package dev.stardust.ops.tools.ssh;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.background.Background;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Forwards to a server of this test, through the real agent as a local process. */
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class PortForwarderTest {
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

    private final List<Process> processes = new CopyOnWriteArrayList<>();
    private final List<String> warnings = new CopyOnWriteArrayList<>();
    private final List<Socket> sockets = new ArrayList<>();
    private Path binary;
    private ServerSocket server;
    private PortForwarder forwarder;
    private int port;

    private record Ends(Socket client, Socket served) {}

    @BeforeEach
    void prepare(@TempDir Path directory) throws IOException {
        binary = directory.resolve("agent");
        try (InputStream in = getClass().getResourceAsStream("/dev/stardust/vm/guest/agent/stardust-agent")) {
            Files.copy(in, binary);
        }
        assertTrue(binary.toFile().setExecutable(true));
        server = new ServerSocket(0, PortForwarder.BACKLOG, LOOPBACK);
    }

    @AfterEach
    void close() throws IOException {
        forwarder.close();
        server.close();
        for (Socket socket : sockets) {
            socket.close();
        }
    }

    /** @param tunnel the command in place of the agent's tunnel, or none */
    private void forward(String... tunnel) throws IOException {
        forwarder = new PortForwarder(new LocalAgent(List.of(tunnel)), warnings::add);
        port = forwarder.listen(LOOPBACK, new PortForward(0, server.getLocalPort()));
    }

    private Ends connect() throws IOException {
        Ends ends = new Ends(new Socket(LOOPBACK, port), server.accept());
        sockets.addAll(List.of(ends.client(), ends.served()));
        return ends;
    }

    private static FutureTask<Void> sendAndEnd(Socket from, byte[] data) {
        FutureTask<Void> sent = new FutureTask<>(() -> {
            from.getOutputStream().write(data);
            from.shutdownOutput();
            return null;
        });
        Background.shared().run("test-sender", sent);
        return sent;
    }

    private static byte[] random(int length) {
        byte[] data = new byte[length];
        new Random(length).nextBytes(data);
        return data;
    }

    private static void assertTransfers(Socket from, Socket to, int length) throws Exception {
        FutureTask<Void> sent = sendAndEnd(from, random(length));
        assertArrayEquals(random(length), to.getInputStream().readAllBytes());
        sent.get();
    }

    private static void assertReset(Socket socket) {
        assertThrows(SocketException.class, () -> socket.getInputStream().read());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void eachDirectionOutlivesTheOther(boolean agentOfLastRelease) throws Exception {
        forward(
                agentOfLastRelease
                        ? new String[] {"sh", "-c", "echo 'usage: stardust-agent --ssh' >&2; exit 2"}
                        : new String[0]);
        Ends first = connect();
        assertTransfers(first.client(), first.served(), 3_000_000);
        assertTransfers(first.served(), first.client(), 2_000_000);
        Ends second = connect();
        assertTransfers(second.served(), second.client(), 1);
        assertTransfers(second.client(), second.served(), 1_000_000);
    }

    @Test
    void oneProcessServesAThousandConnectionsAndReusesTheirSlots() throws Exception {
        forward();
        for (int round = 0; round < 2; round++) {
            List<Ends> open = new ArrayList<>();
            while (open.size() < 1_000) {
                open.add(connect());
            }
            for (int i = 0; i < open.size(); i++) {
                try (Socket client = open.get(i).client();
                        Socket served = open.get(i).served()) {
                    assertTransfers(client, served, i);
                    assertTransfers(served, client, i + 1);
                }
            }
        }
        assertEquals(1, processes.size());
    }

    @Test
    void peersThatDoNotReadBlockNoOtherConnection() throws Exception {
        forward();
        Ends stalled = connect();
        byte[] data = random(20_000_000);
        FutureTask<Void> upload = sendAndEnd(stalled.client(), data);
        FutureTask<Void> download = sendAndEnd(stalled.served(), data);
        Ends other = connect();
        assertTransfers(other.client(), other.served(), data.length);
        assertTransfers(other.served(), other.client(), data.length);
        assertArrayEquals(data, stalled.served().getInputStream().readAllBytes());
        assertArrayEquals(data, stalled.client().getInputStream().readAllBytes());
        upload.get();
        download.get();
    }

    @Test
    void resetsArePassedOn() throws Exception {
        forward();
        Ends first = connect();
        first.served().setSoLinger(true, 0);
        first.served().close();
        assertReset(first.client());

        Ends second = connect();
        second.client().setSoLinger(true, 0);
        second.client().close();
        assertReset(second.served());

        Ends third = connect();
        third.client().getOutputStream().write(1);
        assertEquals(1, third.served().getInputStream().read());
        processes.get(0).toHandle().destroyForcibly();
        assertReset(third.client());
        assertReset(third.served());
        assertTrue(forwarder.failure().get().contains("exited with code 137"));
    }

    @Test
    void acceptedConnectionIsClosedIfNoServerListens() throws Exception {
        forward();
        try (Socket unused = new Socket();
                ServerSocket bound = new ServerSocket(0, 1, LOOPBACK);
                Socket client = new Socket(LOOPBACK, bound.getLocalPort())) {
            unused.bind(null); // Keeps other programs from listening on the port.
            forwarder.forward(bound.accept(), unused.getLocalPort());
            assertEquals(-1, client.getInputStream().read());
            assertTrue(
                    warnings.get(0).contains(":" + unused.getLocalPort() + ": Connection refused"), warnings::toString);
        }
    }

    @Test
    void closeFreesThePortAndResetsConnections() throws Exception {
        forward();
        Ends ends = connect();
        forwarder.close();
        assertReset(ends.client());
        assertThrows(ConnectException.class, () -> new Socket(LOOPBACK, port).close());
        processes.get(0).waitFor();
    }

    /** A slot that does not exist, an oversized payload, and credit for data that was never sent. */
    @ParameterizedTest
    @ValueSource(strings = {"\\2\\0\\0\\4\\0\\0\\0\\0", "\\2\\0\\0\\0\\1\\0\\1\\0", "\\4\\0\\0\\0\\1\\0\\0\\0"})
    void invalidFrameOfTheGuestResetsAllConnections(String frame) throws Exception {
        forward("sh", "-c", "printf '\\0'; head -c 8 >/dev/null; printf '" + frame + "'; exec cat >/dev/null");
        try (Socket client = new Socket(LOOPBACK, port)) {
            assertReset(client);
        }
        assertTrue(forwarder.failure().get().startsWith("the agent "), forwarder.failure()::join);
    }

    private final class LocalAgent implements AgentSessions {
        private final List<String> tunnel;

        LocalAgent(List<String> tunnel) {
            this.tunnel = tunnel;
        }

        @Override
        public String vm() {
            return "local";
        }

        @Override
        public Session start(List<String> arguments, Map<String, String> variables, int columns, int rows)
                throws IOException {
            List<String> command = new ArrayList<>(arguments);
            command.set(2, Files.getAttribute(binary, "unix:uid").toString()); // The test need not run as root.
            command.add(0, binary.toString());
            Process process =
                    new ProcessBuilder(arguments.contains("tunnel") && !tunnel.isEmpty() ? tunnel : command).start();
            processes.add(process);
            return new LocalSession(process);
        }

        @Override
        public String explain(String stderr) {
            return stderr;
        }
    }

    private record LocalSession(Process process) implements AgentSessions.Session {
        @Override
        public void write(byte[] bytes) throws IOException {
            process.getOutputStream().write(bytes);
            process.getOutputStream().flush();
        }

        @Override
        public void endInput() {
            try {
                process.getOutputStream().close();
            } catch (IOException exited) {
                // The process needs no more input.
            }
        }

        @Override
        public void resize(int columns, int rows) {
            throw new UnsupportedOperationException();
        }

        @Override
        public void signal(int number) {
            throw new UnsupportedOperationException();
        }

        @Override
        public void keepAlive() {}

        @Override
        public void kill() {
            process.toHandle().destroyForcibly();
        }

        @Override
        public int copyOutput(OutputStream out, OutputStream errors) throws IOException {
            process.getInputStream().transferTo(out);
            process.getErrorStream().transferTo(errors);
            return process.onExit().join().exitValue();
        }
    }
}
