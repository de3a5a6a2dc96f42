package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Locale;

/** Real servers, whose images have the habits of their official images. {@link BuiltImages} builds them. */
enum Server {
    NGINX(
            80,
            "/var/www/html",
            "GET / HTTP/1.0\r\n\r\n",
            "served by nginx",
            "start worker process",
            "echo kept >/var/www/html/row",
            "exec 3<>/dev/tcp/localhost/80; printf 'GET /row HTTP/1.0\\r\\n\\r\\n' >&3; tail -n 1 <&3",
            "gracefully shutting down"),
    POSTGRES(
            5432,
            "/var/lib/postgresql/data",
            // Starts a session of the user postgres, with version 3.0 of the protocol.
            "\0\0\0\27\0\3\0\0user\0postgres\0\0",
            "no pg_hba.conf entry",
            "ready to accept connections",
            "psql -U postgres -c \"create table t as select 'kept' as word\"",
            "PGPASSWORD=secret psql -h localhost -U postgres -Atc 'select word from t'",
            "database system is shut down"),
    MARIADB(
            3306,
            "/var/lib/mysql",
            "",
            "MariaDB",
            "ready for connections",
            "mariadb -e \"create database d; create table d.t as select 'kept' as word\"",
            "mariadb -h 127.0.0.1 -Ne 'select word from d.t'",
            "Shutdown complete"),
    REDIS(
            6379,
            "/data",
            "CONFIG GET maxclients\r\n",
            "10000",
            "Ready to accept connections",
            "redis-cli set word kept",
            "redis-cli get word",
            "DB saved on disk");

    private final int port;
    private final String volume;
    private final String request;
    private final String response;
    private final String started;
    private final String write;
    private final String read;
    private final String stopped;

    /**
     * @param request what a client sends to the published port
     * @param response a part of the response
     * @param started a part of the log line that reports the start
     * @param write a script that stores the word "kept"
     * @param read a script that prints that word
     * @param stopped a part of a log line that only a clean stop prints
     */
    Server(
            int port,
            String volume,
            String request,
            String response,
            String started,
            String write,
            String read,
            String stopped) {
        this.port = port;
        this.volume = volume;
        this.request = request;
        this.response = response;
        this.started = started;
        this.write = write;
        this.read = read;
        this.stopped = stopped;
    }

    /** @param runtime the options of {@code run} that select the runtime */
    void assertServesAndStopsCleanly(Operator user, String runtime) throws Exception {
        String name = name().toLowerCase(Locale.ROOT);
        Cli cli = Cli.of(user.nodes(), user.at());
        cli.runLong("image", "import", "--name", name, BuiltImages.file(name).toString())
                .ok();
        int published = PortableNodes.freePort();
        String run = "run -d %s --name %2$s -m 512MiB -e POSTGRES_PASSWORD=secret -v %2$s:%3$s -p %4$s:%5$d:%6$d %2$s"
                .formatted(runtime, name, volume, user.at().address(), published, port);
        try {
            start(user, name, run);
            awaitResponse(user.at().address(), published);
            cli.run("exec", name, "bash", "-c", write).ok();
            cli.runLong("stop", "--time", "200", name).ok();
            String log = OrdinaryImage.log(user, name);
            assertEquals("0\n", user.out("wait " + name), log);
            assertTrue(log.contains(stopped), log);

            user.out("rm " + name);
            start(user, name, run);
            assertEquals(
                    "kept\n", cli.run("exec", name, "bash", "-c", read).ok().out());
        } finally {
            user.type("rm --force " + name);
            user.type("volume rm " + name);
            user.type("image rm " + name);
        }
    }

    private void start(Operator user, String name, String run) throws Exception {
        user.out(run);
        eventually(Duration.ofMinutes(10), name + " has started or exited", () -> {
            return OrdinaryImage.log(user, name).contains(started)
                    || !user.of(name, "state").equals("running");
        });
        assertEquals("running", user.of(name, "state"), () -> OrdinaryImage.log(user, name));
    }

    private void awaitResponse(String address, int published) {
        eventually("the published port responds with " + response, () -> {
            StringBuilder received = new StringBuilder();
            try (Socket socket = new Socket(address, published)) {
                socket.setSoTimeout(30_000);
                socket.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
                while (received.indexOf(response) < 0) {
                    int next = socket.getInputStream().read();
                    if (next < 0) {
                        throw new IOException("the connection was closed");
                    }
                    received.append((char) next);
                }
                return true;
            } catch (IOException e) {
                throw new UncheckedIOException("the response was '" + received + "'", e);
            }
        });
    }
}
