package dev.stardust.hypervisor.platform;

import static dev.stardust.hypervisor.platform.LogStream.CONSOLE;
import static dev.stardust.hypervisor.platform.LogStream.CONSOLE_AS_LOG;
import static dev.stardust.hypervisor.platform.LogStream.STDERR;
import static dev.stardust.hypervisor.platform.LogStream.STDOUT;
import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LogReaderTest {
    /** The packet with number 7: the command has started, "o\n" on standard output, "e\n" on standard error. */
    private static final String PACKET = "03000000" + "010002006f0a" + "02000200650a" + "00070000";

    /** No dropped bytes, and marks at 1,000 ms for the console, standard output and standard error. */
    private static final String GOLDEN =
            "73746172647573742d74696d6573310a" + "0000000000000000e00000000543370e" + "00000000000003e8c000000061e6e96b"
                    + "00000000000003e8800000022b7bc67b" + "00000000000003e8a0000004daff3518";

    private Path file;

    @BeforeEach
    void name(@TempDir Path directory) {
        file = directory.resolve("serial.log");
    }

    @Test
    void aMainCommandSeparatesTheConsoleOfItsOwnBootOnly() throws IOException {
        try (SerialLog failed = open(SerialLog.LIMIT)) {
            print(failed, "no root\n");
        }
        try (SerialLog log = open(SerialLog.LIMIT)) {
            print(log, "boot\n");
            assertEquals(Map.of(CONSOLE_AS_LOG, "no root\nboot\n"), streams());
            OutputDecoder decoder = new OutputDecoder(log);
            byte[] packet = HexFormat.of().parseHex(PACKET);
            for (int i = 0; i < packet.length; i++) {
                int ended = decoder.decode(ByteBuffer.wrap(packet, i, 1));
                assertEquals(i == packet.length - 1 ? 7 : OutputDecoder.NO_PACKET, ended);
            }
            print(log, "oops\n");
        }
        assertEquals(
                Map.of(CONSOLE_AS_LOG, "no root\n", CONSOLE, "boot\noops\n", STDOUT, "o\n", STDERR, "e\n"), streams());
    }

    @Test
    void formatIsStable() throws IOException {
        try (SerialLog log = open(SerialLog.LIMIT)) {
            print(log, "c\n");
            new OutputDecoder(log).decode(ByteBuffer.wrap(HexFormat.of().parseHex(PACKET)));
        }
        assertEquals(GOLDEN, HexFormat.of().formatHex(Files.readAllBytes(new SerialLogTimes(file).file())));
    }

    @Test
    void aFollowerGetsEachLineInItsStreamWhileTheLogRotates() throws IOException {
        int lines = 20_000;
        long offset = 0;
        try (SerialLog log = open(2_000)) {
            CompletableFuture<Void> writer = CompletableFuture.runAsync(() -> {
                for (int i = 0; i < lines; i++) {
                    append(log, i % 3 == 0 ? STDERR : STDOUT, "%07d\n".formatted(i));
                }
            });
            while (offset < 8L * lines && !writer.isCompletedExceptionally()) {
                try (LogReader reader = LogReader.open(file)) {
                    assertTrue(reader.resumeAt(offset) >= offset);
                    for (offset = reader.resumeAt(offset); offset < reader.end(); offset += 8) {
                        long line = offset / 8;
                        assertEquals("%07d\n".formatted(line), new String(reader.read(offset, offset + 8), US_ASCII));
                        assertEquals(line % 3 == 0 ? STDERR : STDOUT, reader.spanAt(offset).stream());
                    }
                }
            }
            writer.join();
        }
    }

    @Test
    void aRotationThatACrashInterruptedKeepsTheStreams() throws IOException {
        Path times = new SerialLogTimes(file).file();
        byte[] oldTimes;
        try (SerialLog log = open(10)) {
            append(log, STDOUT, "aaaaaaa\n");
            oldTimes = Files.readAllBytes(times);
            append(log, STDERR, "bb\n");
        }
        Files.move(times, SerialLogTimes.successor(times));
        Files.write(times, oldTimes);
        assertEquals(Map.of(STDERR, "bb\n"), streams());
        open(10).close();
        assertFalse(Files.exists(SerialLogTimes.successor(times)));
        assertEquals(Map.of(STDERR, "bb\n"), streams());
    }

    @Test
    void marksOfLostOutputDoNotLabelNewOutput() throws IOException {
        try (SerialLog log = open(SerialLog.LIMIT)) {
            append(log, STDOUT, "kept\n");
            append(log, STDOUT, "x\n");
            append(log, STDERR, "lost\n");
        }
        Files.writeString(file, "kept\n");
        try (SerialLog log = open(SerialLog.LIMIT)) {
            append(log, STDOUT, "after the crash\n");
        }
        assertEquals(Map.of(STDOUT, "kept\nafter the crash\n"), streams());
    }

    @Test
    @Tag("soak")
    void aGuestCannotGrowTheMarksBeyondTheLimit() throws IOException {
        try (SerialLog log = open(SerialLog.LIMIT)) {
            for (int i = 0; i <= SerialLog.LIMIT / LogMarks.MARK_BYTES; i++) {
                append(log, i % 2 == 0 ? STDOUT : STDERR, i % 2 == 0 ? "o\n" : "e\n");
            }
        }
        assertTrue(Files.size(new SerialLogTimes(file).file()) < SerialLog.LIMIT);
        assertEquals("", streams().get(STDOUT).replace("o\n", ""));
    }

    @Test
    void randomBytesFromAGuestAreHarmless() throws IOException {
        byte[] bytes = new byte[OutputDecoder.BUFFER_BYTES];
        Random random = new Random(1);
        try (SerialLog log = open(10_000)) {
            OutputDecoder decoder = new OutputDecoder(log);
            for (int round = 0; round < 20; round++) {
                for (int i = 0; i < bytes.length; i++) {
                    bytes[i] = (byte) (random.nextInt(6) - 1);
                }
                decoder.decode(ByteBuffer.wrap(bytes));
            }
        }
        assertTrue(Files.size(file) <= 10_000);
        assertFalse(streams().isEmpty());
    }

    private SerialLog open(int limit) {
        return new SerialLog(file, limit, () -> 1_000);
    }

    private static void print(SerialLog log, String text) {
        log.output(new UnsafeBuffer(text.getBytes(US_ASCII)), 0, text.length());
    }

    private static void append(SerialLog log, LogStream stream, String text) {
        log.append(stream, ByteBuffer.wrap(text.getBytes(US_ASCII)));
    }

    private Map<LogStream, String> streams() throws IOException {
        Map<LogStream, StringBuilder> texts = new EnumMap<>(LogStream.class);
        try (LogReader log = LogReader.open(file)) {
            for (long at = log.start(); at < log.end(); at = log.spanAt(at).end()) {
                texts.computeIfAbsent(log.spanAt(at).stream(), stream -> new StringBuilder())
                        .append(new String(log.read(at, log.spanAt(at).end()), US_ASCII));
            }
        }
        Map<LogStream, String> streams = new EnumMap<>(LogStream.class);
        texts.forEach((stream, text) -> streams.put(stream, text.toString()));
        return streams;
    }
}
