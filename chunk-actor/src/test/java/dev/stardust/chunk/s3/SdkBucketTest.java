package dev.stardust.chunk.s3;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.stream.BandwidthBudget;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the S3 client against a server that responds to the headers of a request, and never reads its body. */
class SdkBucketTest {
    private final ServerSocket server = new ServerSocket(0, 0, InetAddress.getLoopbackAddress());
    private final Bucket bucket = Bucket.open(
            "s3://acme/prod?endpoint=http://127.0.0.1:" + server.getLocalPort(),
            Map.of(S3Credentials.ID, "id", S3Credentials.SECRET, "secret"),
            null);
    private volatile String response;

    SdkBucketTest() throws IOException {
        new Thread(this::serve).start();
    }

    private void serve() {
        while (!server.isClosed()) {
            try (Socket client = server.accept()) {
                BufferedReader headers =
                        new BufferedReader(new InputStreamReader(client.getInputStream(), StandardCharsets.ISO_8859_1));
                String line;
                do {
                    line = headers.readLine();
                } while (line != null && !line.isEmpty());
                client.getOutputStream()
                        .write(("HTTP/1.1 " + response + "\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
                                .getBytes(StandardCharsets.US_ASCII));
            } catch (IOException e) {
                // The test has closed the server, or the client has gone.
            }
        }
    }

    @AfterEach
    void stop() throws IOException {
        server.close();
    }

    @Test
    void aRejectedUploadReportsTheDenial() {
        response = "403 Forbidden";
        for (int bytes : new int[] {10, 100_000, PackFormat.MAX_BYTES}) {
            String message = assertThrows(IOException.class, () -> bucket.put("key", new byte[bytes]))
                    .getMessage();
            assertTrue(message.contains("access was denied (403"), message);
        }
    }

    @Test
    void anUploadIsChargedToTheBandwidthBudget() throws InterruptedException {
        BandwidthBudget budget = BandwidthBudget.unlimited();
        budget.limitTo(1_000);
        Bucket limited =
                Bucket.open(bucket.url(), Map.of(S3Credentials.ID, "id", S3Credentials.SECRET, "secret"), null, budget);
        response = "200 OK";
        FutureTask<Void> upload = new FutureTask<>(() -> {
            limited.put("key", new byte[25_000]);
            return null;
        });
        new Thread(upload).start();
        eventually(() -> assertTrue(budget.reserve(0) != 0 || upload.isDone()));
        assertTrue(upload.cancel(true), "the upload did not wait");
    }

    @Test
    void aDeleteMarkerRevealsAVersionedBucket() throws IOException {
        String marker = "\r\nx-amz-delete-marker: true\r\nx-amz-version-id: ";
        for (Map.Entry<String, Boolean> headers : Map.of("", false, marker + "3HL4kqtJ", true, marker + "null", false)
                .entrySet()) {
            response = "204 No Content" + headers.getKey();
            bucket.delete("key");
            assertEquals(headers.getValue(), bucket.keepsVersions(), headers.getKey());
        }
    }
}
