import static java.nio.charset.StandardCharsets.UTF_8;

import dev.stardust.ops.client.Clone;
import dev.stardust.ops.client.CloneConfig;
import dev.stardust.ops.client.StardustClient;
import dev.stardust.ops.client.VmConfig;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.time.Duration;
import java.util.UUID;

/**
 * Fills a Redis database once, and gives each test its own clone of the running server. The argument is an image with
 * redis-server. See docs/guides/ci.md for how to run it.
 */
public final class ClonePerTest {
    private static final int PORT = 6379;

    /** The cluster removes the VMs and the snapshot after this time, even if this program is killed. */
    private static final Duration TTL = Duration.ofMinutes(15);

    private final StardustClient stardust = StardustClient.fromEnvironment().withTimeout(Duration.ofMinutes(5));

    /** Free ports listen on loopback, so the VMs must run on this machine. */
    private final String host = stardust.localHost();

    /** Jobs that share a cluster need distinct names. */
    private final String job = "ci-" + UUID.randomUUID().toString().substring(0, 8);

    public static void main(String[] args) throws IOException {
        boolean passed = new ClonePerTest().run(args.length == 0 ? "docker.io/library/redis:7" : args[0]);
        System.exit(passed ? 0 : 1);
    }

    private boolean run(String image) throws IOException {
        String snapshot = prepare(image);
        try {
            // The first test destroys the data that the second one needs.
            boolean passed = test(snapshot, "deletes", "DEL user:1 user:2 user:3", ":3");
            passed &= test(snapshot, "counts", "DBSIZE", ":1000");
            return passed;
        } finally {
            stardust.removeSnapshot(snapshot);
        }
    }

    /** The slow part of a job. The snapshot includes the memory, so the server is already running in each clone. */
    private String prepare(String image) throws IOException {
        stardust.run(VmConfig.named(job)
                .image(stardust.pull(image))
                .command("redis-server", "--protected-mode", "no", "--save", "")
                .publish(Integer.toString(PORT))
                .host(host)
                .ttl(TTL));
        try {
            String fill = "EVAL \"for n = 1, 1000 do redis.call('SET', 'user:' .. n, n) end return 1\" 0";
            String response = send(stardust.awaitPort(job, PORT), fill);
            if (!":1".equals(response)) {
                throw new IOException("cannot fill the database: " + response + "\n" + stardust.logs(job));
            }
            return stardust.snapshot(job, job + "-prepared", TTL).name();
        } finally {
            stardust.remove(job);
        }
    }

    private boolean test(String snapshot, String name, String command, String expected) throws IOException {
        CloneConfig config =
                CloneConfig.defaults().publish(Integer.toString(PORT)).host(host).ttl(TTL);
        try (Clone database = stardust.clone(snapshot, job + "-" + name, config)) {
            String response = send(database.awaitPort(PORT), command);
            boolean passed = expected.equals(response);
            System.out.println((passed ? "PASS " : "FAIL ") + command + " -> " + response);
            return passed;
        }
    }

    /** Stands in for your database driver. Redis accepts a command as a line, and responds to these with a line. */
    private static String send(InetSocketAddress server, String command) throws IOException {
        try (Socket socket = new Socket(server.getAddress(), server.getPort())) {
            socket.setSoTimeout(60_000);
            socket.getOutputStream().write((command + "\r\n").getBytes(UTF_8));
            return new BufferedReader(new InputStreamReader(socket.getInputStream(), UTF_8)).readLine();
        }
    }
}
