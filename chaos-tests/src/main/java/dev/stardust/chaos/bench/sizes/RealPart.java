package dev.stardust.chaos.bench.sizes;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.disks.DatabaseCluster;
import dev.stardust.chaos.bench.disks.DatabaseImage;
import dev.stardust.chaos.bench.disks.Measurements;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.s3.S3Server;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

/** Measures work on a container's volume with PostgreSQL's files, after a small change. */
final class RealPart {
    private static final String VM = "sized";
    private static final int ROUNDS = 3;

    /** The scales at which pgbench's tables and indexes take 0.5 GiB and 5 GiB. */
    private static final List<Integer> SCALES = List.of(34, 340);

    /** Unlogged tables keep the write-ahead log out of the size. */
    private static final String FILL =
            """
            serve.sh >/dev/null 2>&1 &
            client.sh pgbench -i -q --unlogged-tables -s $0
            gosu postgres pg_ctl stop -t 600 -D /data/postgres
            sync -f /data
            """;

    /** Overwrites 1 MiB in each of ten places of the largest file. */
    private static final String CHANGE =
            """
            file=$(ls -S /data/postgres/base/*/* -d | head -n 1)
            for place in $(shuf -i 0-$(($(stat -c %s $file) / 1048576 - 1)) -n 10); do
              dd if=/dev/urandom of=$file bs=1M count=1 seek=$place conv=notrunc,fsync status=none
            done
            """;

    private final DatabaseCluster cluster;
    private final S3Server bucket;
    private final Measurements figures = new Measurements();
    private final ReportTable peers = new ReportTable("later backup, s", "borg", "restic");

    private RealPart(DatabaseCluster cluster, S3Server bucket) {
        this.cluster = cluster;
        this.bucket = bucket;
    }

    static void measure(Report report) throws IOException {
        report.add("## Real data")
                .add(("Three nodes with TLS and default settings. A container's volume of 100 GiB holds the files of a"
                                + " PostgreSQL database, of which 10 MiB change before each step. Stardust backs up"
                                + " to S3Proxy on loopback; its figures are from %d rounds after a first one. borg"
                                + " and restic back up the exported sparse disk to a local directory, restic through"
                                + " 'tar --sparse'. Their second backup is timed.")
                        .formatted(ROUNDS));
        try (Teardown teardown = new Teardown()) {
            DatabaseCluster cluster = DatabaseCluster.start(teardown);
            for (Member node : cluster.nodes().members()) {
                S3Server.authorize(node.data());
            }
            RealPart part = new RealPart(
                    cluster,
                    teardown.add(new S3Server(cluster.nodes().directory().resolve("s3"))));
            for (int scale : SCALES) {
                part.measureAt(scale);
            }
            report.add(part.figures.table()).add(part.peers);
        }
    }

    private void measureAt(int scale) throws IOException {
        cluster.run("run -d --runtime container --net none --stop-timeout 1 --memory 1GiB --name " + VM + " -v " + VM
                + ":/data:size=100GiB " + DatabaseImage.NAME + " sleep infinity");
        cluster.run("exec " + VM + " sh -ec", FILL, Integer.toString(scale));
        String size = cluster.run("exec " + VM + " du -sm /data").replaceAll("\\s.*", " MiB");
        for (int round = 0; round <= ROUNDS; round++) {
            time("later snapshot, s", size, "volume snapshot --name r" + round + " " + VM);
            time("clone, s", size, "volume clone " + VM + " copy");
            cluster.run("volume rm copy");
            time("later backup, s", size, "cluster backup --to " + bucket.url("scale-" + scale));
            change();
            cluster.run("stop " + VM);
            figures.add("start and first command, s", size, seconds("start " + VM) + seconds("exec " + VM + " true"));
        }
        measurePeers(size);
        cluster.run("rm --force " + VM);
        for (int round = 0; round <= ROUNDS; round++) {
            cluster.run("volume rm " + VM + "@r" + round);
        }
        cluster.run("volume rm " + VM);
    }

    private void measurePeers(String size) throws IOException {
        try (TemporaryDirectory work = TemporaryDirectory.in(cluster.nodes().directory(), "peers-")) {
            DiskBackupPeers tools = new DiskBackupPeers(work.path());
            cluster.run("volume export " + VM, tools.disk().toString());
            tools.backUpFirst();
            change();
            Files.delete(tools.disk());
            cluster.run("volume export " + VM, tools.disk().toString());
            peers.row(size, tools.timeBorg(), tools.timeRestic());
        }
    }

    private void change() {
        cluster.run("exec " + VM + " sh -ec", CHANGE);
    }

    private void time(String step, String size, String command) {
        change();
        figures.add(step, size, seconds(command));
    }

    private double seconds(String command) {
        long beganNs = System.nanoTime();
        cluster.run(command);
        return (System.nanoTime() - beganNs) / 1e9;
    }
}
