package dev.stardust.chaos.s3;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.TempDirectory;
import dev.stardust.ops.setup.local.FreePorts;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** Runs S3Proxy on loopback, in its own process, with one bucket. The first use downloads it with Maven. */
public final class S3Server implements AutoCloseable {
    public static final String BUCKET = "stardust";
    public static final Map<String, String> CREDENTIALS =
            Map.of("AWS_ACCESS_KEY_ID", "test-identity", "AWS_SECRET_ACCESS_KEY", "test-secret-7c1f");

    private static final String VERSION = "4.1.0";
    private static final int DOWNLOAD_TIMEOUT_S = 600;
    private static final long START_TIMEOUT_NS = TimeUnit.MINUTES.toNanos(2);
    private static S3Server shared;

    private final Path directory;
    private final int port = FreePorts.findBase(1);
    private final Process process;

    /** Starts a server that keeps its files in the directory. */
    public S3Server(Path directory, String... javaOptions) throws IOException {
        this.directory = directory;
        Files.createDirectories(objects());
        Path properties = Files.write(
                directory.resolve("s3proxy.conf"),
                List.of(
                        "s3proxy.endpoint=" + endpoint(),
                        "s3proxy.authorization=aws-v2-or-v4",
                        "s3proxy.identity=" + CREDENTIALS.get("AWS_ACCESS_KEY_ID"),
                        "s3proxy.credential=" + CREDENTIALS.get("AWS_SECRET_ACCESS_KEY"),
                        "jclouds.provider=filesystem-nio2",
                        "jclouds.identity=local",
                        "jclouds.credential=local",
                        "jclouds.filesystem.basedir=" + objects().getParent()));
        // The shell kills the server when its input closes, which also happens if this JVM is killed.
        List<String> command = new ArrayList<>(List.of("sh", "-c", "\"$@\" & read -r _; kill -9 $!; wait", "sh"));
        command.addAll(List.of(System.getProperty("java.home") + "/bin/java", "-Xmx768m", "-XX:+UseSerialGC"));
        command.addAll(List.of(javaOptions));
        command.addAll(List.of("-jar", jar().toString(), "--properties", properties.toString()));
        Path log = directory.resolve("s3proxy.log");
        process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        for (long start = System.nanoTime(); !isListening(); LockSupport.parkNanos(50_000_000)) {
            if (System.nanoTime() - start > START_TIMEOUT_NS) {
                close();
                throw new IOException("S3Proxy did not start: " + Files.readString(log));
            }
        }
    }

    /** Returns a server that runs until this JVM exits. Each test uses a prefix of its own. */
    public static synchronized S3Server shared() throws IOException {
        if (shared == null) {
            TempDirectory dir = TempDirectory.create(Path.of(System.getProperty("java.io.tmpdir")), "s3-");
            S3Server server = new S3Server(dir.path(), "-XX:TieredStopAtLevel=1");
            Teardown teardown = new Teardown();
            teardown.add(dir);
            teardown.add(server);
            shared = server;
        }
        return shared;
    }

    private static Path jar() throws IOException {
        return LabCache.ofUser()
                .get(
                        "s3proxy-" + VERSION,
                        dir -> External.run(
                                DOWNLOAD_TIMEOUT_S,
                                List.of(
                                        "mvn",
                                        "-B",
                                        "-q",
                                        "-N",
                                        "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy",
                                        "-Dartifact=org.gaul:s3proxy:" + VERSION + ":jar:jar-with-dependencies",
                                        "-DoutputDirectory=" + dir)))
                .resolve("s3proxy-" + VERSION + "-jar-with-dependencies.jar");
    }

    private boolean isListening() {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            return socket.isConnected();
        } catch (IOException e) {
            return false;
        }
    }

    public int port() {
        return port;
    }

    public String endpoint() {
        return "http://127.0.0.1:" + port;
    }

    /** Returns the URL of a prefix in the bucket. */
    public String url(String prefix) {
        return "s3://" + BUCKET + "/" + prefix + "?endpoint=" + endpoint();
    }

    /** Returns the URL of a prefix as reached through a proxy. */
    public static String url(String prefix, FaultProxy proxy) {
        return "s3://" + BUCKET + "/" + prefix + "?endpoint=" + proxy.endpoint();
    }

    /** Returns the directory in which each object is a file. */
    public Path objects() {
        return directory.toAbsolutePath().resolve("buckets").resolve(BUCKET);
    }

    /** Gives the credentials to the node with this data directory. The node may be running. */
    public static void authorize(Path data) throws IOException {
        Files.write(
                Files.createDirectories(data).resolve("s3-credentials"),
                CREDENTIALS.entrySet().stream()
                        .map(pair -> pair.getKey() + "=" + pair.getValue())
                        .toList());
    }

    @Override
    public void close() throws IOException {
        process.getOutputStream().close();
        process.onExit().join();
    }
}
