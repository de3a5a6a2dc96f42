package dev.stardust.chaos.bench.disks;

import dev.stardust.chaos.bench.cluster.PgbenchPart;
import dev.stardust.chaos.report.Report;
import java.util.List;

/** Runs pgbench against PostgreSQL on a local and on a replicated volume. */
final class PostgresPart {
    private static final int CLIENTS = 8;
    private static final int SCALE = 10;
    private static final List<String> DURABILITIES = List.of("local", "replicated");

    private PostgresPart() {}

    static void measure(DatabaseCluster cluster, DisksCommand.Size size, Report report) {
        report.add("## pgbench with " + CLIENTS + " clients, at scale " + SCALE);
        for (String durability : DURABILITIES) {
            cluster.runContainer("db-" + durability, durability, "serve.sh");
            cluster.run("exec db-" + durability + " client.sh pgbench -i -I dtGvp -s " + SCALE);
            cluster.run("exec db-" + durability + " client.sh psql -c checkpoint");
        }
        Measurements figures = new Measurements();
        for (int round = 0; round <= size.rounds(); round++) {
            for (String durability : DURABILITIES) {
                String output = cluster.run(
                        "exec db-" + durability + " client.sh pgbench -c " + CLIENTS + " -T " + size.seconds());
                figures.add("transactions a second", durability, PgbenchPart.rateIn(output));
            }
        }
        report.add(figures.table());
        DURABILITIES.forEach(durability -> cluster.remove("db-" + durability));
    }
}
