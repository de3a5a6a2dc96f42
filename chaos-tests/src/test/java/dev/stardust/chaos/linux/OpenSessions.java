package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.ops.client.ExecResult;
import dev.stardust.ops.client.StardustClient;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Keeps every kind of session busy while a VM migrates, through both nodes, and then checks all of their data. */
final class OpenSessions implements AutoCloseable {
    private static final int PIECE_BYTES = 4096;
    private static final int PAUSE_MS = 100;

    /** More than the buffers between the guest and the client hold. */
    private static final int FILE_MIB = 6;

    private final PortableNodes pair;
    private final String vm;
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final CountDownLatch finishing = new CountDownLatch(1);
    private final List<Command> commands = new ArrayList<>();
    private final PacedInput echoed = new PacedInput();
    private final PacedInput uploaded = new PacedInput();
    private final byte[] unread = new byte[3 << 20];
    private final String fileSum;
    private final Command echo;
    private final Command terminal;
    private final Command upload;
    private final Command download;
    private final Command attach;
    private final Future<ExecResult> javaClient;

    private record Command(String name, Future<Integer> exit, ByteArrayOutputStream out, ByteArrayOutputStream err) {
        byte[] await(int code) throws Exception {
            assertEquals(code, exit.get(PortableNodes.LIMIT_MS, TimeUnit.MILLISECONDS), this::failure);
            return out.toByteArray();
        }

        String failure() {
            return name + ": " + err.toString(UTF_8);
        }
    }

    /** Random data that trickles in until the test finishes. */
    private final class PacedInput extends InputStream {
        private final Random random = new Random(1);
        private final ByteArrayOutputStream sent = new ByteArrayOutputStream();

        @Override
        public int read() {
            byte[] one = new byte[1];
            return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
        }

        @Override
        public int read(byte[] buffer, int offset, int length) {
            if (pause(1)) {
                return -1;
            }
            byte[] piece = new byte[Math.min(length, PIECE_BYTES)];
            random.nextBytes(piece);
            sent.writeBytes(piece);
            System.arraycopy(piece, 0, buffer, offset, piece.length);
            return piece.length;
        }
    }

    /** A reader that is slower than the guest until the test finishes. */
    private final class PacedOutput extends ByteArrayOutputStream {
        @Override
        @SuppressWarnings("UnsynchronizedOverridesSynchronized") // Holding the lock would block size().
        public void write(byte[] buffer, int offset, int length) {
            super.write(buffer, offset, length);
            pause(length / PIECE_BYTES);
        }
    }

    OpenSessions(PortableNodes pair, String vm) throws Exception {
        this.pair = pair;
        this.vm = vm;
        Cli first = pair.cli();
        Cli second = Cli.of(pair.nodes(), pair.second());
        fileSum = pair.shell(vm, "mkfifo /go; head -c " + (FILE_MIB << 20) + " /dev/urandom | tee /file | md5sum");
        first.run("exec", "-d", vm, "sh", "-c", "cat /go; echo alive >/detached")
                .ok();
        new Random(2).nextBytes(unread);
        StardustClient client = StardustClient.of(
                        pair.nodes().client(pair.second()).address(),
                        pair.nodes().tokenFile())
                .withTimeout(Duration.ofMinutes(5));
        javaClient = threads.submit(() -> client.exec(vm, unread, "sh", "-c", "touch /java; cat /go; md5sum; exit 5"));
        InputStream none = InputStream.nullInputStream();
        echo = start(first, echoed, new ByteArrayOutputStream(), "exec", "-i", vm, "sh", "-c", "cat; exit 7");
        String count = "n=0; until [ -e /detached ]; do echo $((n += 1)); sleep 1; done; tty -s && exit 9";
        terminal = start(second, none, new ByteArrayOutputStream(), "exec", "-t", vm, "sh", "-c", count);
        upload = start(second, uploaded, new ByteArrayOutputStream(), "cp", "-", vm + ":/upload");
        download = start(first, none, new PacedOutput(), "cp", vm + ":/file", "-");
        attach = start(second, none, new ByteArrayOutputStream(), "attach", vm);
        for (Command printing : List.of(echo, terminal, download, attach)) {
            eventually(printing.name() + " prints", () -> printing.out().size() > 0);
        }
        pair.shell(vm, "until [ -e /java ]; do sleep 1; done");
    }

    private Command start(Cli cli, InputStream in, ByteArrayOutputStream out, String... arguments) {
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        Callable<Integer> run = () -> cli.stream(in, out, err, arguments);
        Command command = new Command(String.join(" ", arguments), threads.submit(run), out, err);
        commands.add(command);
        return command;
    }

    /** Waits for the time that this many pieces take. Returns true, without waiting, once the test finishes. */
    private boolean pause(int pieces) {
        try {
            return finishing.await((long) pieces * PAUSE_MS, TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return true;
        }
    }

    /** Lets the commands and copies complete, and checks their data and exit codes. The attached client stays. */
    void finish() throws Exception {
        for (Command command : commands) {
            assertFalse(command.exit().isDone(), command::failure);
        }
        finishing.countDown();
        pair.shell(vm, "timeout 60 sh -c ': >/go'");

        byte[] echoOutput = echo.await(7);
        assertArrayEquals(echoed.sent.toByteArray(), echoOutput);
        String counted = new String(terminal.await(9), UTF_8);
        int lines = (int) counted.lines().count();
        assertTrue(lines > 1, counted);
        assertEquals(IntStream.rangeClosed(1, lines).mapToObj(n -> n + "\r\n").collect(Collectors.joining()), counted);
        upload.await(0);
        assertEquals(md5sum(uploaded.sent.toByteArray()), pair.shell(vm, "md5sum </upload"));
        assertEquals(fileSum, md5sum(download.await(0)));
        assertEquals(
                new ExecResult(5, md5sum(unread), ""), javaClient.get(PortableNodes.LIMIT_MS, TimeUnit.MILLISECONDS));
        assertEquals("alive\n", pair.shell(vm, "cat /detached"));
    }

    /** Kills the VM's main command, and returns all that the attached client has printed. */
    String killMainCommand() throws Exception {
        pair.cli().run("kill", "--signal", "TERM", vm).ok();
        return new String(attach.await(143), UTF_8);
    }

    private static String md5sum(byte[] bytes) {
        return PortableMigrationTest.md5(bytes) + "  -\n";
    }

    @Override
    public void close() {
        finishing.countDown();
        threads.shutdownNow();
    }
}
