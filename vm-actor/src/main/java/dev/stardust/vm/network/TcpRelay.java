package dev.stardust.vm.network;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.StandardProtocolFamily;
import java.nio.channels.ServerSocketChannel;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;

/** A user-space TCP proxy from a host port to a guest port, with two threads per connection. */
final class TcpRelay implements Relay {
    private static final int MAX_CONNECTIONS = 1024;
    private static final int CONNECT_MS = 10_000;
    private static final int LOOPBACK_CONNECT_MS = 20;

    private final ServerSocket server =
            ServerSocketChannel.open(StandardProtocolFamily.INET).socket();
    private final Thread acceptor = HostPorts.thread(this::accept);
    private final Supplier<InetSocketAddress> target;
    private final PortGate gate;
    private final Set<Socket> callers = ConcurrentHashMap.newKeySet();

    /** Starts listening before it returns. */
    TcpRelay(InetSocketAddress at, Supplier<InetSocketAddress> target, PortGate gate) throws IOException {
        this.gate = gate;
        this.target = target;
        try {
            server.bind(at, MAX_CONNECTIONS);
        } catch (IOException e) {
            server.close();
            throw e;
        }
        acceptor.start();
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
                if (!server.isClosed()) {
                    HostPorts.backOff(); // The process has too many open files.
                }
            }
        }
    }

    private void connect(Socket caller) {
        if (!gate.enter()) {
            reset(caller);
            return;
        }
        try {
            relay(caller, dial(target.get()));
        } catch (IOException e) {
            reset(caller);
        } finally {
            gate.leave();
        }
    }

    /** QEMU opens its ports shortly after its guest has resumed. Its backlog is 1, and a dropped SYN costs a second. */
    private Socket dial(InetSocketAddress to) throws IOException {
        if (!to.getAddress().isLoopbackAddress()) {
            return dial(to, CONNECT_MS);
        }
        long endNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(CONNECT_MS);
        while (true) {
            try {
                synchronized (this) {
                    return dial(to, LOOPBACK_CONNECT_MS);
                }
            } catch (IOException e) {
                if (System.nanoTime() - endNs > 0) {
                    throw e;
                }
                HostPorts.backOff();
            }
        }
    }

    private static Socket dial(InetSocketAddress to, int timeoutMs) throws IOException {
        Socket guest = new Socket();
        try {
            guest.connect(to, timeoutMs);
            return guest;
        } catch (IOException e) {
            guest.close();
            throw e;
        }
    }

    /** Returns when the guest has sent all its data. */
    private void relay(Socket caller, Socket guest) {
        try {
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
        HostPorts.thread(() -> pass(caller, guest, ways)).start();
        pass(guest, caller, ways);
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
    public int localPort() {
        return server.getLocalPort();
    }

    @Override
    public void stopListening() throws IOException {
        server.close();
        try {
            acceptor.join(); // The port is free only when accept(2) has returned.
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() throws IOException {
        stopListening();
        callers.forEach(this::reset);
    }
}
