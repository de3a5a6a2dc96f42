package dev.stardust.chaos.bench.network;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.bench.ShopImages;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.bench.store.DiskUse;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.tools.build.CloudKernel;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench clones}. */
@Command(
        name = "clones",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench clones --runtime container",
        description =
                "Compare a clone of examples/shop on three hosts with a second deploy that loads a dump. Needs root.")
public final class ClonesCommand implements Callable<Integer>, Need.Declared {
    private static final String CLONE = "clone of a snapshot";
    private static final String DUMP = "second deploy, and pg_restore";
    private static final int ORIGINAL_PORT = 8080;
    private static final int COPY_PORT = 8081;

    /** Lets the nodes finish their background writes. */
    private static final int REST_S = 20;

    /** About this many of the rows below fill one MiB. */
    private static final int ROWS_PER_MIB = 7_000;

    private static final String FILL =
            """
            create table history as select id, md5(id::text) as customer, 'item ' || id %% 5000 as item,
              now() - id * interval '1 s' as ordered, random() * 100 as price, md5(random()::text) as payment
              from generate_series(1, %d) id;
            alter table history add primary key (id);
            insert into orders values ('book')""";

    enum GuestRuntime {
        VM,
        CONTAINER
    }

    @Option(
            names = "--runtime",
            paramLabel = "RUNTIME",
            description = "Run the services as vm or container (default: vm).")
    private GuestRuntime runtime = GuestRuntime.VM;

    @Option(names = "--mib", paramLabel = "N", description = "Fill the database with about N MiB (default: 1024).")
    private int mib = 1024;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Measure N times, after one warm-up round (default: 2).")
    private int rounds = 2;

    private BenchCluster cluster;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX, Need.WIREGUARD, Need.CONTAINERS, Need.REGISTRY);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (rounds < 1 || mib < 1) {
            throw new ToolException(ToolException.USAGE, "--rounds and --mib must be at least 1");
        }
        String command = "./stardust bench clones --runtime " + runtime() + " --mib " + mib + " --rounds " + rounds;
        Report report = new Report("bench-clones", "Clones of an application", command, System.out)
                .add(MachineDescription.text());
        Path images = ShopImages.build();
        try (Teardown teardown = new Teardown()) {
            cluster = BenchCluster.start(Tunnel.WIREGUARD, teardown);
            ShopImages.serve(images, cluster.nodes().directory(), registry -> {
                Process server = new ProcessBuilder(
                                cluster.hosts().get(BenchCluster.CLIENT_HOST).wrap(List.of(registry)))
                        .start();
                teardown.add(() -> External.kill(server));
            });
            if (runtime == GuestRuntime.VM) {
                cluster.run("kernel import " + CloudKernel.newest().download());
            }
            cluster.run("secret set shop-db-password " + Files.writeString(cluster.file("password"), "password"));
            deploy("shop", ORIGINAL_PORT);
            sql("shop", FILL.formatted((long) mib * ROWS_PER_MIB));
            // Otherwise each clone would repeat the load from the database's log, and then vacuum the table.
            sql("shop", "vacuum analyze");
            sql("shop", "checkpoint");
            measure(report);
        }
        report.write(Report.home());
        return 0;
    }

    private void measure(Report report) throws InterruptedException {
        long dataBytes = Long.parseLong(sql("shop", "select pg_database_size('postgres')"));
        long firstMs = longestResponseMs(() -> cluster.run("deployment snapshot shop"));
        TimeUnit.SECONDS.sleep(REST_S);
        long laterMs = longestResponseMs(() -> cluster.run("deployment snapshot shop"));
        report.add("The database has " + Sizes.format(dataBytes) + ". The longest response of the original took "
                + firstMs + " ms during the first snapshot, and " + laterMs + " ms during the second.");
        inDatabase("shop", "pg_dump", "-Fc", "-Z1", "-f", "/data/dump");
        cluster.run("cp shop-db:/data/dump " + cluster.file("dump"));

        Timings timings = new Timings();
        List<Long> addedBytes = new ArrayList<>();
        for (int round = 0; round <= rounds; round++) {
            timings.add(DUMP, loadDump());
            TimeUnit.SECONDS.sleep(REST_S);
            long before = usedBytes();
            timings.time(CLONE, () -> {
                cluster.run("deployment clone shop@2 copy --port " + ORIGINAL_PORT + "=" + COPY_PORT);
                awaitOrders();
            });
            TimeUnit.SECONDS.sleep(REST_S);
            addedBytes.add(usedBytes() - before);
            requireAllRows("copy");
            cluster.run("deployment rm --force copy");
        }
        long mostBytes = Collections.max(addedBytes.subList(1, addedBytes.size()));
        report.add("Time until the copy's first correct response:")
                .add(timings.comparedWith(DUMP))
                .add(String.format(
                        Locale.ROOT,
                        "The first clone added %s on all hosts together. A further one added at most %s, which is %.1f%% of the database.",
                        Sizes.format(addedBytes.get(0)),
                        Sizes.format(mostBytes),
                        100.0 * mostBytes / dataBytes));
    }

    /** Returns the time without copying the dump, as if it were in the new database's volume already. */
    private double loadDump() {
        Timings steps = new Timings();
        double ms = steps.time("deploy", () -> deploy("second", COPY_PORT));
        cluster.run("cp " + cluster.file("dump") + " second-db:/data/dump");
        cluster.run("exec --user 0 second-db busybox chown 999 /data/dump");
        ms += steps.time("load", () -> {
            inDatabase("second", "pg_restore", "--clean", "--if-exists", "-j2", "-d", "postgres", "/data/dump");
            awaitOrders();
        });
        requireAllRows("second");
        cluster.run("deployment rm --force second");
        cluster.run("volume rm second-orders second-queue");
        return ms;
    }

    private void deploy(String name, int port) {
        cluster.run("deploy --runtime " + runtime() + " --name " + name + " --port " + ORIGINAL_PORT + "=" + port + " "
                + ShopImages.PROJECT.resolve("compose.yaml"));
    }

    private void awaitOrders() {
        LocalCluster.await("the copy lists the orders", BenchCluster.TIMEOUT_MS, () -> get(COPY_PORT, "orders")
                .equals("book\n"));
    }

    private void requireAllRows(String deployment) {
        String rows = sql(deployment, "select count(*) from history");
        if (Long.parseLong(rows) != (long) mib * ROWS_PER_MIB) {
            throw new ToolException(
                    ToolException.INTERNAL, "the database of " + deployment + " has only " + rows + " rows");
        }
    }

    private long longestResponseMs(Runnable work) {
        CompletableFuture<Void> running =
                CompletableFuture.runAsync(work, task -> Background.shared().run("snapshot", task));
        long longestNs = 0;
        while (!running.isDone()) {
            long beganNs = System.nanoTime();
            if (!get(ORIGINAL_PORT, "orders").equals("book\n")) {
                throw new ToolException(ToolException.INTERNAL, "a request failed during a snapshot");
            }
            longestNs = Math.max(longestNs, System.nanoTime() - beganNs);
        }
        running.join();
        return TimeUnit.NANOSECONDS.toMillis(longestNs);
    }

    /** Returns the page, or nothing if the request fails. */
    private String get(int port, String page) {
        String request = "timeout 100 busybox wget -qO- http://127.0.0.1:" + port + "/" + page + " 2>/dev/null || true";
        return External.run(
                BenchCluster.TIMEOUT_S,
                cluster.hosts().get(BenchCluster.CLIENT_HOST).wrap(List.of("sh", "-c", request)));
    }

    private String sql(String deployment, String statements) {
        return inDatabase(deployment, "psql", "-Atc", statements).strip();
    }

    private String inDatabase(String deployment, String... command) {
        return new InProcessCli(cluster.nodes(), cluster.node(BenchCluster.CLIENT_HOST))
                .run(Stream.concat(Stream.of("exec", deployment + "-db", "/scripts/with-database"), Stream.of(command))
                        .toArray(String[]::new));
    }

    private long usedBytes() {
        return DiskUse.byEntry(cluster.nodes().directory(), "total").get("total");
    }

    private String runtime() {
        return runtime.name().toLowerCase(Locale.ROOT);
    }
}
