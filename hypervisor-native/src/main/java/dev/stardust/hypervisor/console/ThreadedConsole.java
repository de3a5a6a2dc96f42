package dev.stardust.hypervisor.console;

import dev.stardust.hypervisor.libc.LocalListener;
import dev.stardust.hypervisor.libc.LocalListener.Connection;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.libc.Threads;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;
import org.agrona.UnsafeApi;
import org.agrona.concurrent.UnsafeBuffer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A variant of {@link ConsoleServer} for hosts without epoll. It serves a guest's console on a Unix socket with two
 * threads per client.
 */
public final class ThreadedConsole implements ConsoleBackend {
    private static final Logger LOG = LoggerFactory.getLogger(ThreadedConsole.class);
    private static final int PIECE_BYTES = 4096;

    private final Path path;
    private final ConsoleBackend log;
    private final LocalListener listener;
    private final Thread acceptor;
    private final BlockingQueue<Byte> typed = new ArrayBlockingQueue<>(InputQueue.CAPACITY);
    private final List<Client> clients = new CopyOnWriteArrayList<>();
    private volatile Runnable onInput = () -> {};
    private volatile boolean closed;

    /** Takes the same arguments as {@link ConsoleServer}. */
    public ThreadedConsole(Path path, ConsoleBackend log) {
        this.path = path;
        this.log = log;
        listener = LocalListener.at(path, ConsoleServer.MAX_CLIENTS);
        acceptor = daemon(this::acceptAll);
        acceptor.start();
    }

    private static Thread daemon(Runnable work) {
        Thread thread = new Thread(work, "console");
        thread.setDaemon(true);
        return thread;
    }

    private void acceptAll() {
        try {
            while (!closed) {
                Connection connection = listener.accept(-1);
                if (connection != null) {
                    addClient(new Client(connection));
                }
            }
        } catch (IOException e) {
            LOG.warn("the console {} stopped accepting clients: {}", path, e.getMessage());
        }
    }

    private void addClient(Client client) {
        // Until output is sent, a disconnected client looks like one that has only closed its input.
        if (clients.size() == ConsoleServer.MAX_CLIENTS) {
            clients.stream()
                    .filter(other -> !other.typing.isAlive())
                    .findFirst()
                    .ifPresent(Client::end);
        }
        if (clients.size() == ConsoleServer.MAX_CLIENTS) {
            client.connection.close();
            return;
        }
        clients.add(client);
        client.typing.start();
        client.showing.start();
    }

    @Override
    public void output(byte value) {
        output(new UnsafeBuffer(new byte[] {value}), 0, 1);
    }

    @Override
    public synchronized void output(DirectBuffer from, int offset, int length) {
        log.output(from, offset, length);
        for (Client client : clients) {
            for (int i = 0; i < length; i++) {
                while (!client.unseen.offer(from.getByte(offset + i))) {
                    client.unseen.poll();
                }
            }
        }
    }

    @Override
    public void flush() {
        log.flush();
    }

    @Override
    public int input(MutableDirectBuffer into, int offset, int length) {
        return drain(typed, into, offset, length);
    }

    private static int drain(BlockingQueue<Byte> from, MutableDirectBuffer into, int offset, int most) {
        List<Byte> taken = new ArrayList<>();
        from.drainTo(taken, most);
        for (int i = 0; i < taken.size(); i++) {
            into.putByte(offset + i, taken.get(i));
        }
        return taken.size();
    }

    @Override
    public void onInput(Runnable told) {
        onInput = told;
    }

    @Override
    public synchronized void close() {
        if (closed) {
            return;
        }
        closed = true;
        listener.wake();
        Threads.join(acceptor);
        listener.close();
        clients.forEach(Client::end);
        try {
            Files.deleteIfExists(path);
        } catch (IOException e) {
            LOG.warn("cannot remove the socket {}: {}", path, e.toString());
        }
    }

    private final class Client {
        private final Connection connection;
        private final BlockingQueue<Byte> unseen = new ArrayBlockingQueue<>(OutputRing.CAPACITY);
        private final Thread typing = daemon(this::type);
        private final Thread showing = daemon(this::show);

        Client(Connection connection) {
            this.connection = connection;
        }

        private void type() {
            try (MappedMemory piece = MappedMemory.anonymous(PIECE_BYTES)) {
                for (long n; (n = connection.receive(piece.address(), PIECE_BYTES)) > 0; ) {
                    for (int i = 0; i < n; i++) {
                        typed.put(UnsafeApi.getByte(piece.address() + i));
                        onInput.run();
                    }
                }
            } catch (InterruptedException ended) {
                Thread.currentThread().interrupt();
            }
        }

        private void show() {
            try (MappedMemory piece = MappedMemory.anonymous(PIECE_BYTES)) {
                UnsafeBuffer bytes = new UnsafeBuffer(piece.address(), PIECE_BYTES);
                for (long sent = 0; sent >= 0; ) {
                    bytes.putByte(0, unseen.take());
                    int length = 1 + drain(unseen, bytes, 1, PIECE_BYTES - 1);
                    for (long done = 0; done < length && sent >= 0; done += sent) {
                        sent = connection.send(piece.address() + done, length - done);
                    }
                }
            } catch (InterruptedException ended) {
                Thread.currentThread().interrupt();
            }
            Threads.join(typing); // Input sent before the disconnect is still delivered.
            synchronized (this) {
                clients.remove(this);
                connection.close();
            }
        }

        synchronized void end() {
            if (clients.remove(this)) {
                connection.hangUp();
                typing.interrupt();
                showing.interrupt();
            }
        }
    }
}
