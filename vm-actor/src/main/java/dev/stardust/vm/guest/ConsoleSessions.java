package dev.stardust.vm.guest;

import dev.stardust.vm.spec.device.Console;
import dev.stardust.vm.worker.protocol.CreateMachine;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Iterator;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Manages the console sessions of this host's VMs. A session is a connection to the console socket of the VM's worker.
 * It opens with its first exchange, and closes with the console or after an idle timeout.
 */
public final class ConsoleSessions implements AutoCloseable {
    /** Small enough for one cluster message (an Artery frame). */
    private static final int MAX_PART_BYTES = 64 << 10;

    private static final long IDLE_NS = 30_000_000_000L;
    private static final int MAX_SESSIONS = 256;

    private final Path vmsDir;
    private final LongSupplier clockNs;
    private final Map<String, Session> sessions = new HashMap<>();
    private boolean closed;

    private static final class Session {
        private final SocketChannel channel;
        private final boolean sized;
        private long usedNs;

        Session(SocketChannel channel, boolean sized) {
            this.channel = channel;
            this.sized = sized;
        }
    }

    /** Creates the sessions for the VMs under {@code vmsDir}. {@code clockNs} is a monotonic clock. */
    public ConsoleSessions(Path vmsDir, LongSupplier clockNs) {
        this.vmsDir = vmsDir;

        this.clockNs = clockNs;
    }

    /**
     * The result of one exchange.
     *
     * @param taken how many input bytes were accepted
     * @param ended whether the console has closed
     * @param sized whether the console has a terminal size
     */
    public record Exchange(byte[] output, int taken, boolean ended, boolean sized) {}

    /**
     * Sends input and returns the pending output. A failure closes the session.
     *
     * @param serial whether a new session uses the serial port even if the VM has a virtio console
     */
    public synchronized Exchange exchange(String vm, String id, boolean serial, byte[] input) throws IOException {
        closeIdle();
        try {
            Session session = sessions.get(id);
            if (session == null) {
                session = open(vm, id, serial);
            }
            session.usedNs = clockNs.getAsLong();
            return exchange(id, session, input);
        } catch (IOException e) {
            closeSession(id);
            throw e;
        }
    }

    private Session open(String vm, String id, boolean serial) throws IOException {
        if (closed || sessions.size() == MAX_SESSIONS) {
            throw new IOException(
                    closed
                            ? "the node is shutting down"
                            : "the host has reached its limit of " + MAX_SESSIONS + " console sessions");
        }
        Path terminal = vmsDir.resolve(vm).resolve(Console.SOCKET);
        boolean sized = !serial && Files.exists(terminal);
        Path socket = sized ? terminal : terminal.resolveSibling(CreateMachine.CONSOLE);
        if (!Files.exists(socket)) {
            throw new IOException("the VM is not running, or has no console");
        }
        SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(socket));
        channel.configureBlocking(false);
        Session session = new Session(channel, sized);
        sessions.put(id, session);
        return session;
    }

    private Exchange exchange(String id, Session session, byte[] input) throws IOException {
        ByteBuffer printed = ByteBuffer.allocate(MAX_PART_BYTES);
        int read = 1;
        while (printed.hasRemaining() && read > 0) {
            read = session.channel.read(printed);
        }
        // Write after reading, so that the client sees a closing console's last output before it sees the close.
        int taken = read < 0 ? 0 : session.channel.write(ByteBuffer.wrap(input));
        if (read < 0) {
            closeSession(id);
        }
        return new Exchange(Arrays.copyOf(printed.array(), printed.position()), taken, read < 0, session.sized);
    }

    private void closeIdle() {
        long now = clockNs.getAsLong();
        for (Iterator<Session> all = sessions.values().iterator(); all.hasNext(); ) {
            Session session = all.next();
            if (now - session.usedNs > IDLE_NS) {
                close(session);
                all.remove();
            }
        }
    }

    private void closeSession(String id) {
        Session session = sessions.remove(id);
        if (session != null) {
            close(session);
        }
    }

    private static void close(Session session) {
        try {
            session.channel.close();
        } catch (IOException e) {
            // The descriptor is gone either way.
        }
    }

    /** Closes all sessions. */
    @Override
    public synchronized void close() {
        closed = true;
        sessions.values().forEach(ConsoleSessions::close);
        sessions.clear();
    }
}
