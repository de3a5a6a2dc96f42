package dev.stardust.chaos.bench.migrate;

import dev.stardust.chaos.report.Report;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.LongSummaryStatistics;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Migrates the Debian guest while it serves a client, with Stardust and with each setting of QEMU. */
final class RealGuestPart {
    /** How long the guest serves its client before each move. */
    private static final int SERVE_MS = 10_000;

    private static final long QEMU_LIMIT_MS = 900_000;
    private static final String IMAGE = "databases";
    private static final String VM = "db";
    private static final String PORTS =
            "-p %1$d:%1$d -p %2$d:%2$d".formatted(DatabaseClient.REDIS_PORT, DatabaseClient.POSTGRES_PORT);

    private final GuestImage image;
    private final Set<Row> rows;
    private final int downtimeMs;
    private final boolean tls;
    private final RealGuestResults results = new RealGuestResults();
    private final List<String> remarks = new ArrayList<>();
    private final LongSummaryStatistics usedMemoryMib = new LongSummaryStatistics();
    private boolean stardustFailed;

    /** @param downtimeMs QEMU's downtime limit */
    RealGuestPart(GuestImage image, Set<Row> rows, int downtimeMs, boolean tls) {
        this.image = image;
        this.rows = rows;
        this.downtimeMs = downtimeMs;
        this.tls = tls;
    }

    /** Returns whether all of Stardust's moves succeeded. A failure of QEMU is only reported. */
    boolean measure(int rounds, boolean withStardust, boolean withQemu, Report report) {
        Collection<List<Row>> groups = rows.stream()
                .collect(Collectors.groupingBy(Row::link, LinkedHashMap::new, Collectors.toList()))
                .values();
        for (int round = 0; round < rounds; round++) {
            for (List<Row> group : groups) {
                if (withStardust) {
                    group.stream()
                            .collect(Collectors.groupingBy(
                                    row -> row == Row.DEDUPLICATED, LinkedHashMap::new, Collectors.toList()))
                            .values()
                            .forEach(this::measureStardust);
                }
                if (withQemu) {
                    measureQemu(group);
                }
            }
        }
        report.add("### Debian with Redis and PostgreSQL");
        report.add("The guest has " + image.memoryMib() + " MiB of memory and " + image.textMib() + " MiB of text."
                + (usedMemoryMib.getCount() == 0
                        ? ""
                        : " It used " + usedMemoryMib.getMin() + " to " + usedMemoryMib.getMax() + " MiB.")
                + (withQemu ? " QEMU's downtime limit is " + downtimeMs + " ms." : "")
                + " docs/internals/performance.md describes the method.");
        report.add(results.figures());
        if (withStardust && withQemu) {
            report.add(results.comparison());
        }
        report.add(results.profile());
        results.stages().ifPresent(report::add);
        if (!remarks.isEmpty()) {
            report.add("- " + String.join("\n- ", remarks));
        }
        return !stardustFailed;
    }

    /** Uses a new cluster, so that the target of the first move has only the image. */
    private void measureStardust(List<Row> group) {
        Row current = group.get(0);
        System.out.println("Starting two nodes and a guest for the row '" + current.label + "'");
        try (LinkedHosts hosts = LinkedHosts.create(group.get(0).link())) {
            LinkedNodes nodes = new LinkedNodes(hosts, tls);
            nodes.run("image import --boot --name " + IMAGE + " " + image.disk());
            String create = "run -d --host " + LinkedNodes.FIRST + " " + PORTS + " --name ";
            // By default the disk would grow, and differ from QEMU's.
            String hardware =
                    " --memory " + image.memoryMib() + "MiB --disk-size " + (Files.size(image.disk()) >> 20) + "MiB ";
            nodes.run(create + VM + hardware + IMAGE + " " + GuestImage.COMMAND);
            DatabaseClient client = hosts.teardown().add(new DatabaseClient(hosts.link(), image));
            for (Row row : group) {
                current = row;
                if (row == Row.RETURN && !group.contains(Row.FIRST)) {
                    nodes.migrate(VM);
                }
                if (row == Row.DEDUPLICATED) {
                    nodes.awaitDeduplication((long) image.textMib() << 20 >> 4);
                }
                String vm = row == Row.CLONE || row == Row.UNPACKED_CLONE ? "clone" : VM;
                if (row == Row.UNPACKED_CLONE) {
                    nodes.clearMigrationCaches();
                }
                if (row == Row.CLONE) {
                    nodes.run("snapshot create " + VM + " --name origin");
                    nodes.run("rm --force " + VM);
                    nodes.clearMigrationCaches();
                    nodes.run(create + vm + " --from origin");
                }
                LinkMeter.awaitQuiet(hosts.link());
                move(client, List.of(row), RealGuestResults.STARDUST, () -> Optional.of(nodes.migrate(vm)));
            }
        } catch (IOException | RuntimeException e) {
            stardustFailed = true;
            remark(current.label + ": Stardust FAILED, and its later rows on this link were not run: "
                    + e.getMessage());
        }
    }

    /** A return and a clone are the same for QEMU: the target has an older disk, but it cannot reuse any memory. */
    private void measureQemu(List<Row> group) {
        Deque<QemuRun> runs = new ArrayDeque<>();
        for (boolean hasDisk : List.of(false, true)) {
            List<Row> served =
                    group.stream().filter(row -> hasDisk != row.isFirst()).toList();
            if (!served.isEmpty()) {
                Stream.of(QemuSetting.values()).forEach(setting -> runs.add(new QemuRun(served, setting, hasDisk)));
            }
        }
        long limitMs = QEMU_LIMIT_MS;
        // A failure may damage the guest, so the remaining runs get a new one.
        while (!runs.isEmpty()) {
            System.out.println("Starting a guest on QEMU for the row '"
                    + runs.getFirst().rows.get(0).label + "'");
            try (LinkedHosts hosts = LinkedHosts.create(group.get(0).link())) {
                QemuGuest guest = new QemuGuest(hosts, image, downtimeMs, tls);
                DatabaseClient client = hosts.teardown().add(new DatabaseClient(hosts.link(), image));
                for (; !runs.isEmpty(); runs.removeFirst()) {
                    limitMs = migrate(guest, client, runs.getFirst(), limitMs);
                }
            } catch (IOException | RuntimeException e) {
                remark(runs.removeFirst().label() + " FAILED: " + e.getMessage());
            }
        }
    }

    private record QemuRun(List<Row> rows, QemuSetting setting, boolean targetHasDisk) {
        String label() {
            return rows.get(0).label + ": " + setting.label();
        }
    }

    /** Returns the time limit for the next run. Where only the time counts, a slower setting need not finish. */
    private long migrate(QemuGuest guest, DatabaseClient client, QemuRun run, long limitMs) throws IOException {
        if (run.targetHasDisk) {
            guest.shareSnapshot();
        }
        Optional<Move> move = move(client, run.rows, run.setting.label(), () -> guest.migrate(run.setting, limitMs));
        if (move.isEmpty()) {
            remark(run.label() + " was cancelled after " + limitMs / 1000 + " s"
                    + (limitMs < QEMU_LIMIT_MS ? ", when it was already slower than another setting." : "."));
        }
        return move.isEmpty() || run.rows.get(0) != Row.LONG_DISTANCE
                ? limitMs
                : move.get().cost().ms();
    }

    private interface Migrator {
        /** Returns nothing if the migration was cancelled. */
        Optional<Move> migrate() throws IOException;
    }

    /** Migrates the guest under load, and records the move if the guest's data is intact afterwards. */
    private Optional<Move> move(DatabaseClient client, List<Row> served, String subject, Migrator migrator)
            throws IOException {
        client.startLoad();
        LinkMeter.sleep(SERVE_MS);
        int stepsBefore = client.steps();
        Optional<Move> result = migrator.migrate();
        int steps = client.steps() - stepsBefore;
        client.stopLoad();
        if (result.isPresent()) {
            long startNs = System.nanoTime();
            client.verify();
            long verifyS = TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - startNs);
            usedMemoryMib.accept(client.usedMemoryMib());
            Move move = result.get();
            served.forEach(row -> results.add(row, subject, move));
            System.out.printf(
                    Locale.ROOT,
                    "%s: %s: %.1f s, %.1f MB, paused for %.0f ms, %d client steps meanwhile, verified in %d s%n",
                    served.get(0).label,
                    subject,
                    move.cost().ms() / 1e3,
                    move.cost().wireBytes() / 1e6,
                    move.pauseMs(),
                    steps,
                    verifyS);
        }
        return result;
    }

    private void remark(String text) {
        System.out.println(text);
        remarks.add(text);
    }
}
