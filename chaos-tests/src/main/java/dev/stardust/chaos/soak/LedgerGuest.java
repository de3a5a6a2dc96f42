package dev.stardust.chaos.soak;

import static dev.stardust.chaos.ToolException.require;

import dev.stardust.chaos.bench.disks.DatabaseImage;
import java.io.IOException;
import java.util.regex.Pattern;

/** Runs and reads {@code benchmarks/disks/guest/ledger.sh}, which commits numbered rows to PostgreSQL. */
final class LedgerGuest {
    static final String VM = "db";

    /** The arguments of {@code run}, after the runtime. */
    static final String RUN = "-d --net none --memory 512MiB --restart always --name " + VM + " -v " + VM
            + ":/data:replicated:size=4GiB " + DatabaseImage.NAME + " ledger.sh";

    /** More rows than a log can hold back, so that they were committed after a kill. */
    static final int NEW_ROWS = 50;

    private static final Pattern COMMITTED = Pattern.compile("committed ([0-9]+)\\s");
    private static final Pattern RESUMED = Pattern.compile("resumed at ([0-9]+)\\s");

    private static final String IS_CONSISTENT = "select count(*) = max(id) and sum(uses) = max(id) - 1"
            + " and bool_and(body = repeat(md5(id::text), 30)) from ledger";

    /** Runs a {@code stardust} command that must succeed, and returns its output without surrounding blanks. */
    interface Cli {
        String run(String line, String... more) throws IOException, InterruptedException;
    }

    private LedgerGuest() {}

    /** Returns the last row that a log shows as committed, or -1. */
    static long committed(String log) {
        return last(COMMITTED, log);
    }

    /** Returns the last row that the database had at the latest start in a log, or -1. */
    static long resumed(String log) {
        return last(RESUMED, log);
    }

    private static long last(Pattern line, String log) {
        return line.matcher(log)
                .results()
                .mapToLong(match -> Long.parseLong(match.group(1)))
                .reduce(-1, (earlier, later) -> later);
    }

    static void requireKept(long acknowledged, long kept) {

        require(kept >= acknowledged, acknowledged + " rows were acknowledged, but only " + kept + " are left");
    }

    /** Checks the table, its index and the volume's copies. */
    static void verify(Cli cli) throws IOException, InterruptedException {
        String client = "exec " + VM + " client.sh ";
        require(cli.run(client + "psql -Atc", IS_CONSISTENT).equals("t"), "the table has gaps or wrong rows");
        cli.run(client + "pg_amcheck --heapallindexed");
        cli.run("cluster check");
    }
}
