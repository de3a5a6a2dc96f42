package dev.stardust.chaos.bench;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Benchmarks QEMU's live migration over TCP. Source and target share the disk file, so no disk blocks are transferred.
 */
final class QemuMigration implements MigrationSubject {
    private static final int PORT = 4444;
    private static final long MAX_BANDWIDTH = 10_000_000_000L;
    private static final int READY_TIMEOUT_MS = 60_000;
    private static final int START_ATTEMPTS = 3;
    private static final int MOVE_TIMEOUT_MS = 60_000;
    private static final int POLL_MS = 5;

    private final String name;
    private final Path directory;
    private final Path image;
    private final Namespace[] hosts;
    private final PeerMachine machine;
    private final int downtimeMs;
    private final boolean multifdZstd;
    private boolean busy = true;
    private int at;
    private int starts;
    private int processes;
    private String commandLine;
    private QemuPeer running;

    /**
     * @param directory an empty directory for this configuration
     * @param image the disk image that is copied for each new guest
     * @param hosts two namespaces
     * @param downtimeMs QEMU's downtime-limit
     * @param multifdZstd whether to send compressed pages over several channels
     */
    QemuMigration(
            String name,
            Path directory,
            Path image,
            List<Namespace> hosts,
            PeerMachine machine,
            int downtimeMs,
            boolean multifdZstd)
            throws IOException {
        this.name = name;
        this.directory = Files.createDirectories(directory);
        this.image = image;
        this.hosts = hosts.toArray(Namespace[]::new);
        this.machine = machine;
        this.downtimeMs = downtimeMs;
        this.multifdZstd = multifdZstd;
        GuestSpec.writeKernel(directory.resolve("guest.elf"));
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public void start() throws IOException {
        commandLine = GuestSpec.commandLine(++starts, busy);
        for (int attempt = 1; ; attempt++) {
            Files.deleteIfExists(directory.resolve("serial.log"));
            Files.deleteIfExists(directory.resolve("disk.img"));
            Files.copy(image, directory.resolve("disk.img"));
            running = launch(host(), false);
            try {
                LocalCluster.await("QEMU's guest is ready", READY_TIMEOUT_MS, () -> serial().ready());
                return;
            } catch (IllegalStateException e) {
                // A microvm sometimes hangs in its firmware on a busy machine.
                removeGuest();
                if (attempt == START_ATTEMPTS) {
                    throw e;
                }
            }
        }
    }

    private QemuPeer launch(Namespace host, boolean incoming) throws IOException {
        return QemuPeer.start(directory, "qemu-" + ++processes, host, machine, commandLine, incoming);
    }

    private GuestLog serial() {
        return GuestLog.read(directory.resolve("serial.log"));
    }

    @Override
    public GuestLog log() {
        return serial();
    }

    @Override
    public Namespace host() {
        return hosts[at];
    }

    @Override
    public Moved migrate() throws IOException {
        Namespace to = hosts[1 - at];
        String uri = "tcp:" + to.address() + ":" + PORT;
        long orderedNs = System.nanoTime();
        QemuPeer target = launch(to, true);
        try {
            prepare(running);
            prepare(target);
            target.execute("migrate-incoming", Map.of("uri", uri));
            long start = System.nanoTime();
            running.execute("migrate", Map.of("uri", uri));
            JsonNode result = awaitEnd(start);
            LocalCluster.await("the guest runs on the target QEMU", MOVE_TIMEOUT_MS, () -> runs(target));
            QemuPeer source = running;
            long pausedUs = target.timeOf("RESUME") - source.timeOf("STOP");
            running = target;
            at = 1 - at;
            source.close();
            return moved(result, TimeUnit.NANOSECONDS.toMillis(start - orderedNs), pausedUs);
        } catch (IOException | RuntimeException e) {
            if (running != target) {
                target.close();
            }
            throw e;
        }
    }

    private void prepare(QemuPeer qemu) throws IOException {
        if (multifdZstd) {
            qemu.execute(
                    "migrate-set-capabilities",
                    Map.of("capabilities", List.of(Map.of("capability", "multifd", "state", true))));
            qemu.execute("migrate-set-parameters", Map.of("multifd-compression", "zstd", "multifd-channels", 2));
        }
        qemu.execute("migrate-set-parameters", Map.of("max-bandwidth", MAX_BANDWIDTH, "downtime-limit", downtimeMs));
    }

    private JsonNode awaitEnd(long startNs) throws IOException {
        while (true) {
            JsonNode state = running.execute("query-migrate", Map.of());
            switch (state.path("status").asText()) {
                case "completed" -> {
                    return state;
                }
                case "failed", "cancelled" ->
                    throw new IOException("QEMU's migration failed: "
                            + state.path("error-desc").asText());
                default -> {
                    if (System.nanoTime() - startNs > TimeUnit.MILLISECONDS.toNanos(MOVE_TIMEOUT_MS)) {
                        throw new IOException(
                                "QEMU's migration did not finish within " + MOVE_TIMEOUT_MS / 1000 + " s");
                    }
                    sleep();
                }
            }
        }
    }

    private static boolean runs(QemuPeer qemu) {
        try {
            return qemu.execute("query-status", Map.of()).path("running").asBoolean();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Moved moved(JsonNode result, long readyMs, long pausedUs) {
        JsonNode ram = result.path("ram");
        return new Moved(
                readyMs + result.path("total-time").asLong(),
                result.path("total-time").asLong(),
                ram.path("transferred").asLong(),
                0,
                pausedUs,
                ram.path("dirty-sync-count").asLong() + " rounds, "
                        + ram.path("normal").asLong() + " pages, "
                        + ram.path("duplicate").asLong() + " zero");
    }

    private static void sleep() {
        try {
            Thread.sleep(POLL_MS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
    }

    @Override
    public void removeGuest() {
        if (running != null) {
            running.close();
            running = null;
        }
    }

    /** Makes the guest idle, so that it writes nothing. */
    QemuMigration idle() {
        busy = false;
        return this;
    }
}
