package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Uploads.State;
import dev.stardust.vm.platform.FileMark;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the client side of uploads against a mock server that accepts everything. */
class UploadTest {
    private static final int MIB = 1 << 20;

    @TempDir
    Path dir;

    private final byte[] got = new byte[64 * MIB];
    private final List<Long> offsets = Collections.synchronizedList(new ArrayList<>());
    private final List<String> removed = Collections.synchronizedList(new ArrayList<>());
    private final int port = LocalCluster.freePortBase(1);
    private volatile Uploads.File asked;
    private volatile long there;
    private volatile long size;
    private volatile int breaksAt = -1;
    private volatile ApiServer server;
    private ApiClient client;

    @BeforeEach
    void start() {
        listen();
        client = new ApiClient("127.0.0.1:" + port, "t");
    }

    private void listen() {
        Routes routes = new Routes()
                .on(Uploads.BEGIN, call -> {
                    asked = call.body();
                    return done(new State("id", there, "/node/" + asked.file()));
                })
                .on(Uploads.PUT, call -> {
                    int at = (int) call.number("offset");
                    System.arraycopy(call.body(), 0, got, at, call.body().length);
                    offsets.add((long) at);
                    if (offsets.size() == breaksAt) {
                        restart();
                        // No response: a connection that arrives while the JDK's server stops may never be closed.
                        return new CompletableFuture<>();
                    }
                    return done(new State("id", at + call.body().length, ""));
                })
                .on(Uploads.END, call -> {
                    size = call.number("size");
                    return done(new State("id", size, ""));
                })
                .on(Uploads.REMOVE, call -> {
                    removed.add(call.word("upload"));
                    return done(new Named("id"));
                });
        server = new ApiServer(routes, "t");
        server.start("127.0.0.1", port);
    }

    private static <T> CompletableFuture<T> done(T answer) {
        return CompletableFuture.completedFuture(answer);
    }

    /** Simulates a node restart during an upload. */
    private void restart() {
        ApiServer old = server;
        Thread thread = new Thread(() -> {
            old.close();
            listen();
        });
        thread.start();
    }

    @AfterEach
    void stop() {
        server.close();
    }

    private Path sparse() throws IOException {
        Path file = dir.resolve("disk.raw");
        byte[] data = new byte[5 * MIB + 77];
        new Random(1).nextBytes(data);
        try (RandomAccessFile out = new RandomAccessFile(file.toFile(), "rw")) {
            out.seek(2 * MIB);
            out.write(data);
            out.setLength(40 * MIB);
        }
        return file;
    }

    @Test
    void skipsHolesAndSurvivesANodeRestart() throws IOException {
        Path file = sparse();
        breaksAt = 3;
        assertEquals("/node/disk.raw", Upload.to(client, file, "disk", path -> path));
        assertEquals(40 * MIB, size);
        assertArrayEquals(Files.readAllBytes(file), Arrays.copyOf(got, 40 * MIB));
        assertEquals(2L * MIB, offsets.get(0));
        assertTrue(offsets.size() <= 8, offsets::toString);
        assertEquals(FileMark.of(file), asked.mark());
        assertTrue(asked.dataBytes() >= 5 * MIB && asked.dataBytes() < 6 * MIB, asked::toString);
        assertEquals(List.of(), removed);
    }

    @Test
    void resumesAtTheReportedOffset() throws IOException {
        there = 4L * MIB + 5;
        Upload.to(client, sparse(), "disk", path -> path);
        assertEquals(there, offsets.get(0));
        assertTrue(offsets.size() <= 5, offsets::toString);
    }

    @Test
    void removesAPipedUploadIfTheImportFails() {
        byte[] zerosAndMore = new byte[3 * MIB + 9];
        zerosAndMore[2 * MIB + 1] = 7;
        CliException refused = assertThrows(
                CliException.class,
                () -> Upload.to(client, new ByteArrayInputStream(zerosAndMore), "disk", path -> {
                    throw new CliException(CliException.REFUSED, path + " is no disk");
                }));
        assertEquals("- is no disk", refused.getMessage(), "people know what they typed");
        assertEquals(List.of(2L * MIB), offsets, "zeros are not sent");
        assertEquals(zerosAndMore.length, size);
        assertEquals(List.of("id"), removed);
    }

    @Test
    void doesNotRetryARefusal() throws IOException {
        server.close();
        server = new ApiServer(
                new Routes().on(Uploads.BEGIN, call -> {
                    throw new ClusterException(ErrorCode.REFUSED, "no room");
                }),
                "t");
        server.start("127.0.0.1", port);
        Path file = sparse();
        CliException refused = assertThrows(CliException.class, () -> Upload.to(client, file, "disk", path -> path));
        assertEquals("no room", refused.getMessage());
    }
}
