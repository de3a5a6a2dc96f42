package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import org.agrona.BufferUtil;
import org.agrona.CloseHelper;
import org.agrona.UnsafeApi;

/** A Unix socket listener that uses Java's NIO channels and works on any operating system. */
final class JavaListener implements LocalListener {
    private static final int BUFFER_BYTES = 64 << 10;

    private Selector selector;
    private ServerSocketChannel channel;

    JavaListener(Path path, int backlog) {
        try {
            removeStale(path);
            selector = Selector.open();
            channel = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
            channel.bind(UnixDomainSocketAddress.of(path), backlog)
                    .configureBlocking(false)
                    .register(selector, SelectionKey.OP_ACCEPT);
            OwnerOnly.make(path);
        } catch (IOException e) {
            close();
            throw new UncheckedIOException("cannot listen at " + path + ": " + e.getMessage(), e);
        }
    }

    private static void removeStale(Path path) throws IOException {
        try {
            SocketChannel.open(UnixDomainSocketAddress.of(path)).close();
        } catch (IOException nobodyThere) {
            if (!Files.isRegularFile(path) && !Files.isDirectory(path)) {
                Files.deleteIfExists(path);
            }
        }
    }

    @Override
    public Connection accept(int timeoutMs) throws IOException {
        selector.select(key -> {}, timeoutMs < 0 ? 0 : Math.max(1, timeoutMs));
        SocketChannel client = channel.accept();
        return client == null ? null : new Client(client);
    }

    @Override
    public void wake() {
        selector.wakeup();
    }

    @Override
    public void close() {
        CloseHelper.quietCloseAll(selector, channel);
    }

    private static final class Client implements Connection {
        private final SocketChannel channel;
        private final ByteBuffer in = ByteBuffer.allocateDirect(BUFFER_BYTES);
        private final ByteBuffer out = ByteBuffer.allocateDirect(BUFFER_BYTES);

        Client(SocketChannel channel) {
            this.channel = channel;
        }

        @Override
        public long receive(long address, long length) {
            try {
                int received = channel.read(in.clear().limit((int) Math.min(length, BUFFER_BYTES)));
                UnsafeApi.copyMemory(BufferUtil.address(in), address, in.position());
                return received;
            } catch (IOException e) {
                return -1;
            }
        }

        @Override
        public long send(long address, long length) {
            out.clear().limit((int) Math.min(length, BUFFER_BYTES));
            UnsafeApi.copyMemory(address, BufferUtil.address(out), out.limit());
            try {
                return channel.write(out);
            } catch (IOException e) {
                return -1;
            }
        }

        @Override
        public void hangUp() {
            close();
        }

        @Override
        public void close() {
            CloseHelper.quietClose(channel);
        }
    }
}
