package dev.stardust.hypervisor.console;

import dev.stardust.hypervisor.libc.Epoll;
import dev.stardust.hypervisor.libc.EventFd;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.UnixSocket;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Exposes a guest's console as a Unix socket of mode 0600 that carries raw bytes for several clients. Each client
 * receives the output from the time it connects, and can send input. Output is also written to a log. A slow client
 * never delays the guest: it loses output that is more than {@link OutputRing#CAPACITY} bytes old. Clients block once
 * the guest has {@link InputQueue#CAPACITY} bytes of unread input.
 */
public final class ConsoleServer implements ConsoleBackend {
    static final int MAX_CLIENTS = 16;

    private static final Logger LOG = LoggerFactory.getLogger(ConsoleServer.class);
    private static final int BACKLOG = 16;

    private final Path path;
    private final ConsoleBackend log;
    private final ConsoleLoop loop;
    private final int id;
    private final int listener;
    private final EventFd wake = new EventFd();
    private final List<ConsoleClient> clients = new ArrayList<>();
    private final InputQueue input = new InputQueue();

    /** Created for the first client, because most consoles never have one. */
    private OutputRing output;

    private boolean woken;
    private boolean closed;
    private volatile Runnable onInput = () -> {};

    /**
     * Listens on a path, replacing a stale socket.
     *
     * @param log also receives the output; the caller closes it after this server
     * @throws IllegalArgumentException if the path is too long for a socket
     * @throws dev.stardust.hypervisor.libc.NativeException if another process is listening on the path
     */
    public ConsoleServer(Path path, ConsoleBackend log, ConsoleLoop loop) {
        this.path = path;
        this.log = log;
        this.loop = loop;
        try {
            listener = UnixSocket.listen(path, BACKLOG);
        } catch (RuntimeException e) {
            wake.close();
            throw e;
        }
        id = loop.add(this);
        loop.watch(id, listener);
        loop.watch(id, wake.fd());
    }

    @Override
    public synchronized void output(byte value) {
        log.output(value);
        if (!clients.isEmpty()) {
            output.append(value);
            wakeLoop();
        }
    }

    @Override
    public synchronized void output(DirectBuffer from, int offset, int length) {
        log.output(from, offset, length);
        if (!clients.isEmpty()) {
            output.append(from, offset, length);
            wakeLoop();
        }
    }

    @Override
    public void flush() {
        log.flush();
    }

    @Override
    public synchronized int input(MutableDirectBuffer into, int offset, int length) {
        boolean wasFull = input.isFull();
        int taken = input.take(into, offset, length);
        if (wasFull && taken > 0) {
            wakeLoop();
        }
        return taken;
    }

    @Override
    public void onInput(Runnable told) {
        onInput = told;
    }

    private void wakeLoop() {
        if (!woken && !closed) {
            woken = true;
            wake.signal();
        }
    }

    /** Handles an event on a descriptor. Called on the loop's thread. */
    void ready(int fd, int conditions) {
        boolean typed;
        synchronized (this) {
            if (closed) {
                return;
            }
            if (fd == wake.fd()) {
                wake.drain();
                woken = false;
            } else if (fd == listener) {
                accept();
            } else {
                note(fd, (conditions & (Epoll.HUP | Epoll.ERR)) != 0);
            }
            serve();
            typed = !input.isEmpty();
        }
        if (typed) {
            // Call without the lock, because the guest's device acquires it while holding its own lock.
            onInput.run();
        }
    }

    private void accept() {
        for (int fd = UnixSocket.accept(listener); fd >= 0; fd = UnixSocket.accept(listener)) {
            if (clients.size() == MAX_CLIENTS) {
                LOG.warn(
                        "refused a client of the console {}: the limit of {} attached clients is reached",
                        path,
                        MAX_CLIENTS);
                Libc.C.close(fd);
                continue;
            }
            if (output == null) {
                output = new OutputRing();
            }
            clients.add(new ConsoleClient(fd, output.end()));
            loop.watchSocket(id, fd);
        }
    }

    private void note(int fd, boolean hungUp) {
        for (int i = 0; i < clients.size(); i++) {
            if (clients.get(i).fd() == fd) {
                clients.get(i).note(hungUp);
            }
        }
    }

    private void serve() {
        for (int i = clients.size() - 1; i >= 0; i--) {
            ConsoleClient client = clients.get(i);
            client.read(input);
            client.write(output);
            if (client.isGone()) {
                clients.remove(i);
                client.close();
            }
        }
    }

    /** Returns the number of attached clients. */
    synchronized int clients() {
        return clients.size();
    }

    /** Disconnects all clients and removes the socket. */
    @Override
    public synchronized void close() {
        if (closed) {
            return;
        }
        closed = true;
        loop.remove(id);
        clients.forEach(ConsoleClient::close);
        clients.clear();
        Libc.C.close(listener);
        wake.close();
        try {
            Files.deleteIfExists(path);
        } catch (IOException e) {
            LOG.warn("cannot remove the socket {}: {}", path, e.toString());
        }
    }
}
