package dev.stardust.chaos.bench;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.density.Footprint;
import dev.stardust.chaos.docker.DockerHost;
import dev.stardust.chaos.docker.Gateway;
import dev.stardust.chaos.docker.JavaClient;
import dev.stardust.chaos.docker.PodmanService;
import dev.stardust.chaos.docker.ServiceImage;
import dev.stardust.chaos.net.Network;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.tools.build.CloudKernel;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench docker-api}, which starts PostgreSQL through the gateway and through podman. */
@Command(
        name = "docker-api",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench docker-api --rounds 3",
        description = "Time Testcontainers from start() to PostgreSQL's first query, beside podman. Needs root.")
final class DockerApiCommand implements Callable<Integer>, Need.Declared {
    private static final int START_MS = 120_000;
    private static final int PAUSE_S = 8;
    private static final int COPIES = 10;
    private static final String ROWS = "350000";

    private static final String SEEDED = "seeded-postgres";
    private static final String EMPTY = "postgres";
    private static final String PREPARED = "prepared-postgres";
    private static final String PAUSED = "warm, after a pause";
    private static final String AT_ONCE = "warm, back to back";
    private static final String UNPREPARED = "warm, without a spare";
    private static final String COLD = "a cold container";
    private static final String PODMAN = "podman";

    @Option(
            names = "--rounds",
            paramLabel = "N",
            defaultValue = "3",
            description = "Measure this many rounds, after one that is not counted (default: ${DEFAULT-VALUE}).")
    private int rounds;

    private final Timings took = new Timings();
    private Member node;
    private Gateway gateway;
    private PodmanService service;
    private JavaClient warm;
    private JavaClient cold;
    private JavaClient podman;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX, Need.CONTAINERS);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (rounds < 1) {
            throw new ToolException(ToolException.USAGE, "--rounds must be at least 1, not " + rounds);
        }
        if (!External.present("podman")) {
            throw new ToolException(
                    ToolException.REFUSED,
                    "podman is not installed. Run 'sudo apt-get install podman runc netavark iptables'");
        }
        Report report = new Report(
                "bench-docker-api",
                "Testcontainers: Stardust compared with podman",
                "./stardust bench docker-api --rounds " + rounds,
                System.out);
        report.add(MachineDescription.text());
        try (Teardown teardown = new Teardown()) {
            setUp(teardown);
            report.add("## The first start");
            report.add(firstStarts());
            for (int round = 0; round <= rounds; round++) {
                runRound();
            }
            report.add("## From `start()` to the first query");
            report.add(comparison());
            report.add("## The memory of " + COPIES + " seeded databases");
            report.add(Footprint.table()
                    .row(memory("Stardust, warm", warm, this::stardustProcesses))
                    .row(memory(PODMAN, podman, service::processes)));
        }
        report.write(Report.home());
        return 0;
    }

    /** Each side is one machine, with its server and its client. */
    private void setUp(Teardown teardown) throws IOException {
        Path directory = Files.createTempDirectory("stardust-docker-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        Network network = teardown.add(Network.create("sdbd", "10.219.0."));
        Network.Namespace machine = network.add("node");
        LocalCluster nodes = teardown.add(new LocalCluster(directory, List.of()));
        node = nodes.add("node-1", machine.address(), LocalCluster.freePortBase(1), machine::wrap);
        nodes.form(START_MS);
        new InProcessCli(nodes, node)
                .run("kernel", "import", CloudKernel.newest().download().toString());
        Map<String, String> login = Map.of(
                "STARDUST_NODE",
                "http://" + node.address() + ":" + node.portBase(),
                "STARDUST_TOKEN_FILE",
                nodes.tokenFile().toString());
        gateway = teardown.add(new Gateway(machine, login, directory.resolve("warm"), "--warm"));
        Gateway plain = teardown.add(new Gateway(machine, login, directory.resolve("cold"), "--runtime", "container"));
        service = PodmanService.start(network.add(PODMAN), teardown);

        Path image = ServiceImage.POSTGRES.write(directory);
        warm = client(gateway.host(), image, teardown);
        cold = client(plain.host(), image, teardown);
        podman = client(service.host(), image, teardown);
        podman.step("prepare-image");
    }

    private static JavaClient client(DockerHost host, Path image, Teardown teardown) throws IOException {
        String libraries = Files.readString(Report.home().resolve("chaos-tests/target/test-libraries"));
        JavaClient client = teardown.add(
                new JavaClient(host, System.getProperty("java.class.path") + ":" + libraries, image.getParent()));
        client.step("load", image.toString());
        return client;
    }

    private ReportTable firstStarts() throws IOException, InterruptedException {
        ReportTable table = new ReportTable("database", "first query, ms", "snapshot ready, s after `start()`");
        int snapshots = 0;
        for (String database : List.of(SEEDED, EMPTY)) {
            long beganNs = System.nanoTime();
            String id = start(warm, database);
            String ms = warm.step("first-query-ms", id);
            warm.step("stop", id);
            gateway.awaitSnapshots(++snapshots);
            table.row(title(database), ms, Long.toString(TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - beganNs)));
        }
        return table;
    }

    private void runRound() throws IOException, InterruptedException {
        for (String database : List.of(SEEDED, EMPTY)) {
            pause();
            time(warm, database, PAUSED);
            time(warm, database, AT_ONCE);
            pause();
            // A container on a network of its own gets no spare.
            time(warm, database, UNPREPARED, "network");
            requireWarm(3);
        }
        pause(); // The gateway's work in the background must not slow the others down.
        for (String database : List.of(SEEDED, EMPTY)) {
            time(podman, database, PODMAN);
            time(cold, database, COLD);
        }
        time(podman, PREPARED, PODMAN);
    }

    private static void pause() throws InterruptedException {
        TimeUnit.SECONDS.sleep(PAUSE_S);
    }

    /** Starts, times and removes a database. */
    private void time(JavaClient client, String database, String how, String... options) throws IOException {
        String id = start(client, database, options);
        took.add(database + how, Double.parseDouble(client.step("first-query-ms", id)));
        client.step("stop", id);
    }

    private static String start(JavaClient client, String database, String... options) throws IOException {
        String id = client.step(
                Stream.concat(Stream.of(database), Stream.of(options)).toArray(String[]::new));
        // A count would keep the guest busy between two starts that are meant to follow each other at once.
        String rows = database.equals(EMPTY) ? ROWS : client.step("sql", id, "select max(id) from orders");
        if (!rows.equals(ROWS)) {
            throw new ToolException(ToolException.INTERNAL, "the database has " + rows + " rows instead of " + ROWS);
        }
        return id;
    }

    private void requireWarm(int latest) {
        for (JsonNode start : gateway.latestStarts(latest)) {
            if (!start.path("kind").asText().equals("warm")) {
                throw new ToolException(ToolException.INTERNAL, "a start that should be warm was cold: " + start);
            }
        }
    }

    private ReportTable comparison() {
        ReportTable table = new ReportTable("database", "start", "median ms", "range", "ratio to podman");
        for (String database : List.of(SEEDED, EMPTY)) {
            for (String how : List.of(PAUSED, AT_ONCE, UNPREPARED, COLD, PODMAN)) {
                row(table, database, how, database + how);
            }
            if (database.equals(SEEDED)) {
                row(table, database, "podman, with the data in the image", PREPARED + PODMAN);
            }
        }
        return table;
    }

    private void row(ReportTable table, String database, String how, String series) {
        table.row(
                title(database),
                how,
                took.cell(series),
                took.spread(series),
                Timings.ratio(took.medianMs(series), took.medianMs(database + PODMAN)));
    }

    private static String title(String database) {
        return database.equals(SEEDED) ? "350,000 rows" : "empty";
    }

    private String[] memory(String label, JavaClient client, Supplier<List<ProcessHandle>> processes)
            throws IOException, InterruptedException {
        pause();
        Footprint before = Footprint.of(processes.get());
        List<String> copies = new ArrayList<>();
        while (copies.size() < COPIES) {
            copies.add(start(client, SEEDED));
        }
        pause();
        String[] row = Footprint.of(processes.get()).row(label, before, COPIES);
        if (client.equals(warm)) {
            requireWarm(COPIES);
        }
        for (String id : copies) {
            client.step("stop", id);
        }
        return row;
    }

    private List<ProcessHandle> stardustProcesses() {
        Stream<ProcessHandle> host = Stream.concat(
                        LocalCluster.nodeProcesses(node).stream(), LocalCluster.workerProcesses(node).stream())
                .flatMap(found -> ProcessHandle.of(found.pid()).stream());
        return Stream.concat(Stream.of(gateway.process()), host)
                .flatMap(process -> Stream.concat(Stream.of(process), process.descendants()))
                .distinct()
                .toList();
    }
}
