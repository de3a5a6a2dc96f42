package dev.stardust.vm.storage.mirror;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.vm.worker.mirror.MirrorConnection;
import dev.stardust.vm.worker.mirror.MirrorMessage;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.SocketChannel;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/** A primary's connection to one standby. It accepts messages while it is still connecting. Thread-safe. */
final class StandbyLink {
    private final String host;
    private final List<MirrorMessage> early = new ArrayList<>();
    private SocketChannel socket;
    private MirrorConnection connection;
    private boolean closed;

    StandbyLink(String host) {
        this.host = host;
    }

    /** Returns the id of the standby's host. */
    String host() {
        return host;
    }

    /** Connects, and passes on the standby's messages. It ends only with an exception. */
    void run(PeerPort port, HostAddress address, Consumer<MirrorMessage> receiver) throws IOException {
        try (SocketChannel opened = SocketChannel.open()) {
            synchronized (this) {
                socket = opened;
                requireOpen();
            }
            MirrorConnection connected = new MirrorConnection(port.connect(address, opened));
            synchronized (this) {
                connection = connected;
                requireOpen();
                early.forEach(connected::send);
                early.clear();
            }
            while (true) {
                MirrorMessage message = connected.receive();
                if (message instanceof MirrorMessage.Refusal refusal) {
                    throw new IOException(refusal.reason());
                }
                receiver.accept(message);
            }
        } finally {
            close();
        }
    }

    private void requireOpen() throws IOException {
        if (closed) {
            throw new ClosedChannelException();
        }
    }

    synchronized void send(MirrorMessage message) {
        if (connection != null) {
            connection.send(message);
        } else if (!closed) {
            early.add(message);
        }
    }

    synchronized void close() {
        closed = true;
        if (connection != null) {
            connection.close();
        } else if (socket != null) {
            try {
                socket.close();
            } catch (IOException e) {
                // The attempt to connect then ends at its timeout.
            }
        }
    }
}
