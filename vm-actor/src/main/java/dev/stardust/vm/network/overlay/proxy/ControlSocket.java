package dev.stardust.vm.network.overlay.proxy;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;

/** Sends commands to HAProxy. Callers validate all text in them. Thread-safe; methods block. */
record ControlSocket(Path path) {
    private static final int TIMEOUT_MS = 20_000;
    private static final int READ_BYTES = 16 << 10;

    /** HAProxy's response to a command that it has not carried out. */
    static final class RefusedException extends IOException {
        private static final long serialVersionUID = 1;

        RefusedException(String response) {
            super(response.replace('\n', ' '));
        }
    }

    /** Returns the response, without surrounding white space. */
    String ask(String command) throws IOException {
        try (SocketChannel socket = SocketChannel.open(StandardProtocolFamily.UNIX);
                Selector selector = Selector.open()) {
            socket.configureBlocking(false);
            socket.connect(UnixDomainSocketAddress.of(path));
            SelectionKey key = socket.register(selector, SelectionKey.OP_WRITE);
            for (ByteBuffer request = StandardCharsets.US_ASCII.encode(command + "\n"); request.hasRemaining(); ) {
                await(selector);
                socket.write(request);
            }
            key.interestOps(SelectionKey.OP_READ);
            ByteArrayOutputStream response = new ByteArrayOutputStream();
            for (ByteBuffer part = ByteBuffer.allocate(READ_BYTES); socket.read(part) >= 0; part.clear()) {
                response.write(part.array(), 0, part.position());
                await(selector);
            }
            if (response.size() == 0) {
                throw new IOException("HAProxy has closed its control socket without a response");
            }
            return response.toString(StandardCharsets.US_ASCII).strip();
        }
    }

    private static void await(Selector selector) throws IOException {
        if (selector.select(ready -> {}, TIMEOUT_MS) == 0) {
            throw new IOException("HAProxy does not respond on its control socket");
        }
    }

    /** Runs a command that has no output if it succeeds. */
    void run(String command) throws IOException {
        String response = ask(command);
        if (!response.isEmpty()) {
            throw new RefusedException(response);
        }
    }

    /** Runs a command whose output has these words if it succeeds. */
    void run(String command, String success) throws IOException {
        String response = ask(command);
        if (!response.contains(success)) {
            throw new RefusedException(response);
        }
    }
}
