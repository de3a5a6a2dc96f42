package dev.stardust.vm.storage.mirror;

import dev.stardust.vm.worker.mirror.MirrorConnection;
import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorSource;
import java.io.IOException;
import java.net.ConnectException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Optional;

/** A primary's connection to its source, which is in a worker or in the node. */
interface SourceChannel extends MirrorSource.Link {
    /** Blocks until the source's next message. */
    MirrorMessage receive() throws IOException;

    /** Connects to a worker; empty if none listens. */
    static Optional<SourceChannel> toWorker(Path socket) {
        if (!Files.exists(socket, LinkOption.NOFOLLOW_LINKS) || Files.isSymbolicLink(socket)) {
            return Optional.empty();
        }
        try {
            return Optional.of(new Worker(new MirrorConnection(connect(socket))));
        } catch (IOException e) {
            return Optional.empty(); // A killed worker has left the socket behind.
        }
    }

    /** A blocking connect would wait for as long as the worker leaves its backlog full. */
    private static SocketChannel connect(Path socket) throws IOException {
        SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX);
        try {
            channel.configureBlocking(false);
            if (!channel.connect(UnixDomainSocketAddress.of(socket))) {
                throw new ConnectException("the worker accepts no connection");
            }
            channel.configureBlocking(true);
            return channel;
        } catch (IOException e) {
            channel.close();
            throw e;
        }
    }

    /** The source in a VM's worker. */
    record Worker(MirrorConnection connection) implements SourceChannel {
        @Override
        public MirrorMessage receive() throws IOException {
            return connection.receive();
        }

        @Override
        public void send(MirrorMessage message) {
            connection.send(message);
        }

        @Override
        public void close() {
            connection.close();
        }
    }
}
