package dev.stardust.chaos.bench;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.MigrationCache;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Benchmarks Stardust's live migration. */
final class StardustMigration implements MigrationSubject {
    private static final int READY_TIMEOUT_MS = 120_000;
    private static final int PAGE = 4096;

    /** The part of the guest's memory that the target host already has before the migration. */
    enum TargetCache {
        NOTHING,
        /** The base that the VM was cloned from. */
        BASE,
        /** The pages that the VM left there when it last migrated away. */
        OLDER_COPY
    }

    private final StardustCluster cluster;
    private final String name;
    private final TargetCache known;
    private final boolean busy;
    private final Path kept;
    private int at;
    private int starts;
    private String vm;
    private SerialHistory history = new SerialHistory();

    /** @param directory holds a hard link to the serial log of the host that the guest has left */
    StardustMigration(StardustCluster cluster, String name, TargetCache known, boolean busy, Path directory)
            throws IOException {
        this.cluster = cluster;
        this.name = name;
        this.known = known;
        this.busy = busy;
        this.kept = Files.createDirectories(directory).resolve("left.log");
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public void start() throws IOException {
        at = 0;
        history = new SerialHistory();
        starts++;
        vm = known.name().toLowerCase(Locale.ROOT).replace('_', '-') + (busy ? "-" : "-idle-") + starts;
        cluster.run(vm, at, known == TargetCache.BASE ? null : (long) starts, busy);
        LocalCluster.await(
                vm + " prints a heartbeat", READY_TIMEOUT_MS, () -> log().last().isPresent());
        if (known == TargetCache.OLDER_COPY) {
            migrate();
        }
    }

    @Override
    public GuestLog log() {
        return GuestLog.parse(history.with(read(serial())));
    }

    private Path serial() {
        return cluster.member(at).serialLog(vm);
    }

    private static String read(Path file) {
        try {
            return Files.exists(file) ? Files.readString(file, StandardCharsets.ISO_8859_1) : "";
        } catch (IOException e) {
            throw new java.io.UncheckedIOException("cannot read " + file, e);
        }
    }

    @Override
    public Namespace host() {
        return cluster.host(at);
    }

    @Override
    public void prepare() throws IOException {
        if (known != TargetCache.OLDER_COPY) {
            new MigrationCache(cluster.member(1 - at)).clear();
        }
    }

    @Override
    public Moved migrate() throws IOException {
        // Hard-link the log, because the source deletes it after the migration.
        Files.deleteIfExists(kept);
        Files.createLink(kept, serial());
        JsonNode job = cluster.api()
                .post(
                        "/vms/" + vm + "/migrate",
                        Map.of("to", cluster.member(1 - at).name()));
        JsonNode result = cluster.await(job, vm);
        history.leave(read(kept));
        at = 1 - at;
        return GuestRunner.kvm().usable()
                ? moved(result)
                : moved(result, QemuPause.us(vm, cluster.member(1 - at), cluster.member(at)));
    }

    static Moved moved(JsonNode result) {
        return moved(result, result.path("pausedUs").asLong());
    }

    private static Moved moved(JsonNode result, long pausedUs) {
        long pages = 0;
        long blocks = 0;
        long zero = 0;
        long base = 0;
        long saved = 0;
        long sendingMs = 0;
        List<String> ms = new ArrayList<>();
        for (JsonNode round : result.path("rounds")) {
            pages += round.path("sent").asLong();
            blocks += round.path("diskBlocks").asLong();
            zero += round.path("zero").asLong();
            base += round.path("base").asLong();
            ms.add(round.path("ms").asText());
            sendingMs += round.path("ms").asLong();
            saved += round.path("same").asLong() + round.path("unchanged").asLong();
        }
        return new Moved(
                result.path("totalMs").asLong(),
                sendingMs,
                pages * PAGE,
                blocks * PAGE,
                pausedUs,
                "rounds of " + String.join("+", ms) + " ms, " + pages + " pages, " + zero + " zero, " + base + " base, "
                        + saved + " same, " + blocks + " blocks");
    }

    @Override
    public void removeGuest() {
        if (vm != null) {
            cluster.remove(vm);
            vm = null;
        }
    }
}
