package dev.stardust.chaos.docker;

import com.github.dockerjava.api.DockerClient;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.testcontainers.DockerClientFactory;
import org.testcontainers.containers.Container.ExecResult;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.JdbcDatabaseContainer;
import org.testcontainers.containers.Network;
import org.testcontainers.containers.wait.strategy.Wait;
import org.testcontainers.images.builder.ImageFromDockerfile;
import org.testcontainers.images.builder.Transferable;
import org.testcontainers.mariadb.MariaDBContainer;
import org.testcontainers.postgresql.PostgreSQLContainer;
import org.testcontainers.utility.DockerImageName;

/**
 * Uses Testcontainers as an ordinary suite does, with its default settings and without any code of Stardust. Reads one
 * step per line from {@link JavaClient}, and prints each result as one line.
 */
public final class TestcontainersSteps {
    private static final String BUSYBOX = "localhost/busybox:latest";
    private static final String SEED =
            """
            create table orders (id serial primary key, customer int not null, item text not null);
            insert into orders (customer, item) select i % 1000, md5(i::text) from generate_series(1, 350000) i;
            create index on orders (customer);
            """;
    private static final String LAST_ORDER = "select max(id) from orders";

    private final Map<String, GenericContainer<?>> containers = new HashMap<>();
    private final Map<String, Connection> connections = new HashMap<>();
    private final Map<String, Long> firstQueryMs = new HashMap<>();
    private final Network network = Network.newNetwork();

    private TestcontainersSteps() {}

    public static void main(String[] arguments) {
        PrintStream results = System.out;
        System.setOut(System.err); // The library logs to standard output.
        try (BufferedReader steps = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
            TestcontainersSteps suite = new TestcontainersSteps();
            for (String line = steps.readLine(); line != null; line = steps.readLine()) {
                results.println(suite.run(line.split("\t")).strip().replace('\n', '|'));
            }
        } catch (Exception e) {
            // Only the messages, so that the end of the log has them all.
            for (Throwable cause = e; cause != null; cause = cause.getCause()) {
                System.err.println(cause + " at " + cause.getStackTrace()[0]);
            }
        }
        System.exit(0);
    }

    private String run(String[] step) throws Exception {
        return switch (step[0]) {
            // These steps start a container and return its id.
            case "postgres" -> startDatabase(joining(postgres("postgres"), step), "select 1");
            case "seeded-postgres" -> startDatabase(joining(seeded(), step), LAST_ORDER);
            case "prepared-postgres" ->
                startDatabase(
                        postgres("prepared").waitingFor(Wait.forLogMessage(".*ready to accept connections.*\\s", 1)),
                        LAST_ORDER);
            case "mariadb" -> startDatabase(new MariaDBContainer(image("mariadb", "mariadb")), "select 1");
            case "web" ->
                start(
                        step.length == 2
                                ? web(step[1])
                                : web(step[1]).withNetwork(network).withNetworkAliases(step[2]));
            case "built" -> start(built(step[1]));

            case "load" -> load(Path.of(step[1]));
            case "prepare-image" -> prepareImage();

            // These steps take a container's id.
            case "first-query-ms" -> firstQueryMs.get(step[1]).toString();
            case "sql" -> query(connections.get(step[1]), step[2]);
            case "get" -> get(containers.get(step[1]));
            case "exec" -> exec(containers.get(step[1]), step[2]);
            case "read" -> containers.get(step[1]).copyFileFromContainer(step[2], TestcontainersSteps::text);
            case "logs" -> containers.get(step[1]).getLogs();
            case "stop" -> stop(step[1]);
            default -> throw new IllegalArgumentException("no step " + step[0]);
        };
    }

    private static DockerImageName image(String name, String official) {
        return DockerImageName.parse("localhost/" + name + ":latest").asCompatibleSubstituteFor(official);
    }

    private static PostgreSQLContainer postgres(String image) {

        return new PostgreSQLContainer(image(image, "postgres"));
    }

    /** A second word in the step puts the database on the suite's network. */
    private PostgreSQLContainer joining(PostgreSQLContainer database, String[] step) {
        return step.length == 1 ? database : database.withNetwork(network);
    }

    private static PostgreSQLContainer seeded() {
        return postgres("postgres").withCopyToContainer(Transferable.of(SEED), "/docker-entrypoint-initdb.d/seed.sql");
    }

    /** Serves a page from a directory that the image lacks. The script fails if it starts before the copy. */
    private static GenericContainer<?> web(String page) {
        String script = "#!/bin/sh -e\ncat /www/index.html\nhttpd -h /www\necho serving\nexec sleep 100000\n";
        return new GenericContainer<>(BUSYBOX)
                .withCopyToContainer(Transferable.of(page + "\n"), "/www/index.html")
                .withCopyToContainer(Transferable.of(script, 0755), "/serve")
                .withCommand("/serve")
                .withExposedPorts(80)
                .waitingFor(Wait.forLogMessage("serving\n", 1));
    }

    /** Uses the default wait, which checks the port from inside and from outside. */
    private static GenericContainer<?> built(String page) {
        String dockerfile = "FROM " + BUSYBOX + "\nCOPY page /srv/\nRUN tr a-z A-Z </srv/page >/srv/index.html\n"
                + "CMD [\"httpd\", \"-f\", \"-h\", \"/srv\"]\n";
        return new GenericContainer<>(new ImageFromDockerfile()
                        .withFileFromString("page", page)
                        .withFileFromString("Dockerfile", dockerfile))
                .withExposedPorts(80);
    }

    private String start(GenericContainer<?> container) {
        container.start();
        containers.put(container.getContainerId(), container);
        return container.getContainerId();
    }

    private String startDatabase(JdbcDatabaseContainer<?> database, String firstQuery) throws SQLException {
        long beganNs = System.nanoTime();
        String id = start(database);
        // Unlike the module's createConnection, this fails if the wait ended too early.
        Connection connection =
                DriverManager.getConnection(database.getJdbcUrl(), database.getUsername(), database.getPassword());
        query(connection, firstQuery);
        firstQueryMs.put(id, TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNs));
        connections.put(id, connection);
        return id;
    }

    private static String load(Path archive) throws IOException {
        try (InputStream in = Files.newInputStream(archive)) {
            DockerClientFactory.instance().client().loadImageCmd(in).exec();
        }
        return "";
    }

    /** Saves a seeded database as an image. The data is outside the image's volume, so a start copies nothing. */
    private String prepareImage() {
        String id = start(seeded().withEnv("PGDATA", "/data/postgres"));
        DockerClient docker = DockerClientFactory.instance().client();
        docker.stopContainerCmd(id).withTimeout(60).exec();
        docker.commitCmd(id)
                .withRepository("localhost/prepared")
                .withTag("latest")
                .exec();
        containers.remove(id).stop();
        return "";
    }

    private static String query(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            if (!statement.execute(sql)) {
                return "";
            }
            ResultSet rows = statement.getResultSet();
            return rows.next() ? String.valueOf(rows.getString(1)) : "";
        }
    }

    private static String get(GenericContainer<?> container) throws IOException {
        URI page = URI.create("http://" + container.getHost() + ":" + container.getMappedPort(80) + "/");
        try (InputStream in = page.toURL().openStream()) {
            return text(in);
        }
    }

    /** Returns the exit code, standard output and standard error, separated by commas. */
    private static String exec(GenericContainer<?> container, String script) throws Exception {
        ExecResult result = container.execInContainer("sh", "-c", script);
        return result.getExitCode() + "," + result.getStdout().strip() + "," + result.getStderr();
    }

    private static String text(InputStream in) throws IOException {
        return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }

    private String stop(String id) throws SQLException {
        if (connections.containsKey(id)) {
            connections.remove(id).close();
        }
        containers.remove(id).stop();
        return "";
    }
}
