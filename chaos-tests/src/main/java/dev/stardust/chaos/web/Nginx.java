package dev.stardust.chaos.web;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.ops.setup.local.FreePorts;
import dev.stardust.ops.setup.local.Polling;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Runs nginx on loopback. It serves one directory read-only at {@code /}, with PUT at {@code /upload/}, without ranges
 * at {@code /no-ranges/}, through redirects at {@code /moved/}, and through a cache at {@code /edge/}.
 */
public final class Nginx implements AutoCloseable {
    private static final int START_TIMEOUT_MS = 60_000;
    private static final String CONFIG =
            """
            daemon off;
            user @USER root;
            pid nginx.pid;
            events {}
            http {
              log_format sizes '$bytes_sent $request_method $request_uri';
              access_log access.log sizes;
              client_body_temp_path temp;
              proxy_temp_path temp;
              fastcgi_temp_path temp;
              uwsgi_temp_path temp;
              scgi_temp_path temp;
              proxy_cache_path cache keys_zone=edge:1m;
              server {
                listen 127.0.0.1:@PORT;
                root www;
                location /upload/ { alias www/; dav_methods PUT; create_full_put_path on; }
                location /no-ranges/ { alias www/; max_ranges 0; }
                location ~ ^/moved/(.*) { return 302 /$1; }
                location /edge/ { proxy_pass http://127.0.0.1:@PORT/; proxy_cache edge; proxy_cache_valid 1h; }
                @MORE
              }
            }
            """;

    private final Path directory;
    private final int port = FreePorts.findBase(1);
    private final Process process;

    /** Starts a server that keeps its files in the directory. {@code more} is added to its {@code server} block. */
    public Nginx(Path directory, String more) throws IOException {
        this.directory = directory;
        Files.createDirectories(root());
        Files.writeString(
                directory.resolve("nginx.conf"),
                CONFIG.replace("@USER", System.getProperty("user.name"))
                        .replace("@PORT", Integer.toString(port))
                        .replace("@MORE", more));
        // The shell stops the server when its input closes, which also happens if this JVM is killed.
        process = new ProcessBuilder(
                        "sh",
                        "-c",
                        "\"$@\" & read -r _; kill $!; wait",
                        "sh",
                        Tool.ofSystem("nginx"),
                        "-p",
                        directory.toString(),
                        "-c",
                        "nginx.conf",
                        "-e",
                        "stderr")
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("error.log").toFile())
                .start();
        Polling.await(
                "nginx listens (see error.log in " + directory + ")",
                START_TIMEOUT_MS,
                () -> Files.exists(directory.resolve("nginx.pid")));
    }

    /** Returns the served directory. */
    public Path root() {
        return directory.resolve("www");
    }

    public int port() {
        return port;
    }

    public String url(String path) {
        return "http://127.0.0.1:" + port + "/" + path;
    }

    /** Returns the size of all responses so far, including their headers. */
    public long sentBytes() throws IOException {
        return Files.readAllLines(directory.resolve("access.log")).stream()
                .mapToLong(line -> Long.parseLong(line.substring(0, line.indexOf(' '))))
                .sum();
    }

    @Override
    public void close() throws IOException {
        process.getOutputStream().close();
        process.onExit().join();
    }
}
