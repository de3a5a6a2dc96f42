package dev.stardust.ops.cli.context;

import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.Charset;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.IntConsumer;
import java.util.stream.Stream;

/**
 * The resident JVM's connection to the native launcher of one command. See docs/internals/launcher.md. Thread-safe.
 */
public final class LauncherConnection {
    // The frame types of relay.c. The first three are also descriptors.
    private static final int INPUT = 0;
    private static final int OUTPUT = 1;
    private static final int ERRORS = 2;
    private static final int PING = 3;
    private static final int TRAP = 4;
    private static final int NOTE = 5;
    private static final int EXIT = 6;
    private static final int DECLINE = 7;
    private static final int SIGNAL = 8;
    private static final int COMMAND = 9;

    private static final int HEADER_BYTES = 12;
    private static final int MAX_SENT_BYTES = 64 << 10;
    private static final int MAX_RECEIVED_BYTES = 1 << 20;
    private static final byte[] EMPTY = {};

    /** Ends a command in the resident JVM. It is an error, so that no command treats it as a failure to report or retry. */
    public static final class Abort extends Error {
        private static final long serialVersionUID = 1L;
    }

    private record Frame(int type, int value, byte[] bytes) {}

    private final SocketChannel channel;
    private final Object sending = new Object();
    /** The responses by frame type. An empty one means that the launcher has exited. */
    private final List<BlockingQueue<Optional<Frame>>> responses = Stream.<BlockingQueue<Optional<Frame>>>generate(
                    LinkedBlockingQueue::new)
            .limit(NOTE + 1)
            .toList();

    private final String terminals;
    private final Path directory;
    private final List<String> arguments;
    private final Map<String, String> environment;
    private volatile IntConsumer signalHandler = number -> {};

    /** Reads the command. Fails if the launcher does not know the secret. */
    public LauncherConnection(SocketChannel channel, byte[] secret) throws IOException {
        this.channel = channel;
        Frame command = receive();
        byte[] bytes = command.bytes();
        if (command.type() != COMMAND
                || bytes.length <= secret.length
                || !MessageDigest.isEqual(secret, Arrays.copyOf(bytes, secret.length))) {
            throw new IOException("the launcher sent a wrong secret");
        }
        List<String> texts = CallerInput.texts(Arrays.copyOfRange(bytes, secret.length, bytes.length));
        terminals = texts.get(0);
        directory = Path.of(texts.get(1));
        arguments = texts.subList(2, 2 + command.value());
        environment = CallerInput.variables(texts.subList(2 + command.value(), texts.size()));
    }

    public String[] arguments() {
        return arguments.toArray(String[]::new);
    }

    public CliContext context() {
        return new CliContext(
                directory,
                environment,
                new BufferedInputStream(new Input()),
                new Output(OUTPUT),
                new Output(ERRORS),
                this);
    }

    boolean isTerminal(int fd) {
        return terminals.charAt(fd) == '1';
    }

    /** Waits while the launcher is suspended, and aborts the command if the launcher has exited. */
    public void ping() {
        call(PING, 0, EMPTY);
    }

    /** Passes SIGHUP, SIGINT and SIGTERM to the handler until {@link #releaseSignals}. */
    public void trapSignals(IntConsumer handler) {
        signalHandler = handler;
        call(TRAP, 1, EMPTY);
    }

    public void releaseSignals() {
        call(TRAP, 0, EMPTY);
    }

    /** Sets the text that the launcher prints if a signal terminates it. */
    public void setNote(String text) {
        call(NOTE, 0, text.getBytes(Charset.defaultCharset()));
    }

    public void exit(int code) {
        send(EXIT, code, EMPTY);
    }

    /** Makes the launcher run the command in a plain JVM, and returns the error that ends it here. */
    public Abort decline() {
        send(DECLINE, 0, EMPTY);
        return new Abort();
    }

    /** Delivers responses and signals, and throws when the launcher has exited. */
    public void dispatch() throws IOException {
        try {
            while (true) {
                Frame frame = receive();
                if (frame.type() == SIGNAL) {
                    new Thread(
                                    () -> {
                                        send(SIGNAL, 0, EMPTY);
                                        signalHandler.accept(frame.value());
                                    },
                                    "signal")
                            .start();
                } else {
                    responses.get(frame.type()).add(Optional.of(frame));
                }
            }
        } finally {
            channel.close();
            responses.forEach(queue -> queue.add(Optional.empty()));
        }
    }

    private Frame call(int type, int value, byte[] bytes) {
        BlockingQueue<Optional<Frame>> queue = responses.get(type);
        synchronized (queue) {
            send(type, value, bytes);
            try {
                return queue.take().orElseThrow(Abort::new);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new Abort();
            }
        }
    }

    private byte[] transfer(int fd, int count, byte[] bytes) throws IOException {
        Frame response = call(fd, count, bytes);
        if (response.value() != 0) {
            throw new IOException(new String(response.bytes(), Charset.defaultCharset()));
        }
        return response.bytes();
    }

    private void send(int type, int value, byte[] bytes) {
        ByteBuffer frame = ByteBuffer.allocate(HEADER_BYTES + bytes.length)
                .putInt(type)
                .putInt(value)
                .putInt(bytes.length)
                .put(bytes)
                .flip();
        synchronized (sending) {
            try {
                while (frame.hasRemaining()) {
                    channel.write(frame);
                }
            } catch (IOException launcherExited) {
                throw new Abort();
            }
        }
    }

    private Frame receive() throws IOException {
        ByteBuffer header = receive(HEADER_BYTES);
        return new Frame(
                header.getInt(), header.getInt(), receive(header.getInt()).array());
    }

    private ByteBuffer receive(int length) throws IOException {
        if (length < 0 || length > MAX_RECEIVED_BYTES) {
            throw new IOException("the launcher sent a frame of " + length + " bytes");
        }
        ByteBuffer buffer = ByteBuffer.allocate(length);
        while (buffer.hasRemaining()) {
            if (channel.read(buffer) < 0) {
                throw new EOFException("the launcher has exited");
            }
        }
        return buffer.flip();
    }

    private final class Input extends InputStream {
        @Override
        public int read() throws IOException {
            byte[] one = new byte[1];
            return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
        }

        @Override
        public int read(byte[] into, int offset, int length) throws IOException {
            byte[] bytes = transfer(INPUT, length, EMPTY);
            System.arraycopy(bytes, 0, into, offset, bytes.length);
            return bytes.length == 0 && length > 0 ? -1 : bytes.length;
        }
    }

    private final class Output extends OutputStream {
        private final int fd;

        Output(int fd) {
            this.fd = fd;
        }

        @Override
        public void write(int value) throws IOException {
            write(new byte[] {(byte) value});
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            for (int at = offset; at < offset + length; at += MAX_SENT_BYTES) {
                transfer(fd, 0, Arrays.copyOfRange(bytes, at, Math.min(offset + length, at + MAX_SENT_BYTES)));
            }
        }
    }
}
