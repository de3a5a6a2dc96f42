package dev.stardust.chaos.s3;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.s3.FaultProxy.Fault;
import dev.stardust.chunk.s3.Bucket;
import dev.stardust.chunk.s3.BucketUrl;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the S3 client against S3Proxy. */
class BucketTest {
    private static final byte[] CONTENT = {1, 2, 3, 4, 5, 6};

    private final String prefix = UUID.randomUUID().toString();

    @Test
    void storesReadsListsAndDeletesObjects() throws IOException {
        Bucket bucket = Bucket.open(S3Server.shared().url(prefix), S3Server.CREDENTIALS, null);
        bucket.put("a/b", CONTENT);
        assertArrayEquals(CONTENT, bucket.get("a/b", 6).orElseThrow());
        assertArrayEquals(new byte[] {3, 4}, bucket.get("a/b", 2, 2).orElseThrow());
        assertArrayEquals(new byte[] {6}, bucket.get("a/b", 5, 9).orElseThrow());
        assertThrows(IOException.class, () -> bucket.get("a/b", 5));
        assertEquals(List.of(new Bucket.Item("a/b", 6)), bucket.list("a/"));
        bucket.delete("a/b");
        bucket.delete("a/b");
        assertTrue(bucket.get("a/b", 6).isEmpty());
        assertEquals(List.of(), bucket.list(""));
    }

    @Test
    void retriesTransientFaults() throws IOException {
        try (FaultProxy proxy = new FaultProxy(S3Server.shared().port())) {
            Bucket bucket = Bucket.open(S3Server.url(prefix, proxy), S3Server.CREDENTIALS, null);
            Queue<Fault> faults = new ConcurrentLinkedQueue<>(
                    List.of(Fault.THROTTLE, Fault.LOSE_RESPONSE, Fault.NONE, Fault.TRUNCATE, Fault.DOWN, Fault.NONE));
            proxy.inject(request -> faults.remove());
            bucket.put("a", CONTENT);
            assertArrayEquals(CONTENT, bucket.get("a", 6).orElseThrow());
            assertEquals(0, faults.size());
        }
    }

    @Test
    void listsAllPagesOrFails() throws IOException {
        Path directory = Files.createDirectories(S3Server.shared().objects().resolve(prefix));
        for (int i = 0; i < 1005; i++) {
            Files.write(directory.resolve("o" + i), CONTENT);
        }
        try (FaultProxy proxy = new FaultProxy(S3Server.shared().port())) {
            Bucket bucket = Bucket.open(S3Server.url(prefix, proxy), S3Server.CREDENTIALS, null);
            assertEquals(1005, bucket.list("").size());
            proxy.inject(request -> request.contains("continuation-token") ? Fault.TRUNCATE : Fault.NONE);
            assertThrows(IOException.class, () -> bucket.list(""));
        }
    }

    @Test
    void reportsMissingAndWrongCredentialsAndPicksUpNewOnes(@TempDir Path data) throws IOException {
        Bucket bucket = Bucket.open(S3Server.shared().url(prefix), Map.of(), data);
        String missing = assertThrows(IOException.class, () -> bucket.list("")).getMessage();
        assertTrue(missing.contains(data.resolve("s3-credentials").toString()), missing);
        Files.writeString(
                data.resolve("s3-credentials"),
                "[stardust]\naws_access_key_id = test-identity\naws_secret_access_key = hunter2\n");
        String wrong =
                assertThrows(IOException.class, () -> bucket.put("a", CONTENT)).getMessage();
        assertTrue(wrong.contains("access was denied") && !wrong.contains("hunter2"), wrong);
        S3Server.authorize(data);
        assertEquals(List.of(), bucket.list(""));
    }

    @Test
    void rejectsInvalidUrlsWithoutRepeatingThem() {
        for (String url : List.of(
                "s3://id:hunter2@bucket?region=x",
                "s3://bucket?secret=hunter2",
                "s3://bucket/no-server",
                "s3://bucket/../other?region=x",
                "s3://bucket?endpoint=ftp://127.0.0.1",
                "s3://")) {
            String message = assertThrows(IllegalArgumentException.class, () -> BucketUrl.parse(url, Map.of()))
                    .getMessage();
            assertFalse(message.contains("hunter2"), message);
        }
        assertEquals(
                "s3://bucket/a?endpoint=http://127.0.0.1:1",
                BucketUrl.parse("s3://bucket/a/", Map.of("AWS_ENDPOINT_URL", "http://127.0.0.1:1/"))
                        .toString());
    }
}
