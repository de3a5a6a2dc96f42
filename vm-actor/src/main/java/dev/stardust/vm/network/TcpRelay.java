package dev.stardust.vm.network;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/** A user-space TCP proxy from a host port to a guest port, with two threads per connection. */
final class TcpRelay implements Closeable {
    private static final int MAX_CONNECTIONS = 256;
    private static final int CONNECT_MS = 10_000;

    private final ServerSocket server = new ServerSocket();
    private final InetSocketAddress target;
    private final Set<Socket> callers = ConcurrentHashMap.newKeySet();

    /** Starts listening before it returns. */
    TcpRelay(InetSocketAddress at, InetSocketAddress target) throws IOException {
        this.target = target;
        try {
            server.bind(at);
        } catch (IOException e) {
            server.close();
            throw e;
        }
        HostPorts.thread(this::accept).start();
    }

    private void accept() {
        while (!server.isClosed()) {
            try {
                Socket caller = server.accept();
                callers.add(caller);
                if (callers.size() <= MAX_CONNECTIONS) {
                    HostPorts.thread(() -> connect(caller)).start();
                } else {
                    reset(caller);
                }
            } catch (IOException e) {
                HostPorts.backOff(); // The relay is closed, or the process has too many open files.
            }
        }
        callers.forEach(this::reset);
    }

    private void connect(Socket caller) {
        Socket guest = new Socket();
        try {
            guest.connect(target, CONNECT_MS);
            for (Socket side : new Socket[] {caller, guest}) {
                side.setTcpNoDelay(true);
                side.setKeepAlive(true);
            }
        } catch (IOException e) {
            reset(guest);
            reset(caller);
            return;
        }
        AtomicInteger ways = new AtomicInteger(2);
        HostPorts.thread(() -> pass(guest, caller, ways)).start();
        pass(caller, guest, ways);
    }

    /** Copies one direction. End of stream is forwarded as a half-close, and an error resets both sides. */
    private void pass(Socket from, Socket to, AtomicInteger ways) {
        try {
            from.getInputStream().transferTo(to.getOutputStream());
            to.shutdownOutput();
            if (ways.decrementAndGet() == 0) {
                from.close();
                to.close();
                callers.removeAll(List.of(from, to));
            }
        } catch (IOException e) {
            reset(from);
            reset(to);
        }
    }

    /** Closes with a TCP reset, so that the peer sees an error. */
    private void reset(Socket socket) {
        try (socket) {
            socket.setSoLinger(true, 0);
        } catch (IOException e) {
            // It was closed already.
        }
        callers.remove(socket);
    }

    @Override
    public void close() throws IOException {
        server.close();
    }
}
