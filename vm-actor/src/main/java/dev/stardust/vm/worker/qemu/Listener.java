package dev.stardust.vm.worker.qemu;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;

/** A Unix socket that accepts a single connection from QEMU. */
final class Listener implements AutoCloseable {
    private final Path path;
    private final ServerSocketChannel channel;
    private final Selector selector;

    /** Listens at that path, replacing a stale socket. */
    Listener(Path path) throws IOException {
        this.path = path;
        Files.deleteIfExists(path);
        selector = Selector.open();
        channel = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        try {
            channel.bind(UnixDomainSocketAddress.of(path));
            channel.configureBlocking(false);
            channel.register(selector, SelectionKey.OP_ACCEPT);
        } catch (IOException e) {
            close();
            throw new IOException("cannot listen at " + path + ": " + e.getMessage(), e);
        }
    }

    /** Waits for the connection and returns it in blocking mode. */
    SocketChannel accept(long timeoutMs) throws IOException {
        boolean came = selector.isOpen() && selector.select(timeoutMs) > 0;
        SocketChannel connection = came && channel.isOpen() ? channel.accept() : null;
        if (connection == null) {
            throw new IOException("QEMU exited or did not connect within " + timeoutMs + " ms");
        }
        connection.configureBlocking(true);
        return connection;
    }

    /** Aborts a pending {@link #accept}. Thread-safe. */
    void abort() {
        close();
    }

    @Override
    public void close() {
        try {
            selector.close();
            channel.close();
            Files.deleteIfExists(path);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
