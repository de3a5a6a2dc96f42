package dev.stardust.chaos.bench.migrate;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.External;
import dev.stardust.chaos.bench.Microvm;
import dev.stardust.chaos.bench.QemuPeer;
import dev.stardust.chaos.bench.migrate.Move.Phase;
import dev.stardust.chaos.lab.BusyboxInitrd;
import dev.stardust.chaos.lab.HostKvm;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.chaos.net.ShapedLink;
import dev.stardust.chaos.report.GuestRunner;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Runs the guest on plain QEMU, and migrates it with its disk as libvirt does. The disk is a qcow2 overlay on a backing
 * file that both hosts have. Only the overlay is mirrored, over NBD.
 */
final class QemuGuest {
    static final String IMAGE_TOOL = "qemu-img";

    private static final String DISK = "disk";
    private static final String MEMORY_PORT = "4444";
    private static final String DISK_PORT = "4445";
    private static final String CLIENT = "client";
    private static final String SERVER = "server";
    private static final int KEY_BYTES = 32;
    private static final int STEP_TIMEOUT_S = 120;
    private static final int STEP_TIMEOUT_MS = STEP_TIMEOUT_S * 1000;

    /** The addresses are those of QEMU's user-mode network. */
    private static final String INIT =
            """
            ip link set lo up; ip link set eth0 up; ip address add 10.0.2.15/24 dev eth0; ip route add default via 10.0.2.2
            mount -t ext4 /dev/vda /mnt
            for name in dev proc sys; do mount --move /$name /mnt/$name; done
            exec switch_root /mnt\s"""
                    + GuestImage.COMMAND;

    private final LinkedHosts hosts;
    private final int downtimeMs;
    private final boolean tls;
    private final List<String> machine = new ArrayList<>();
    private Namespace host;
    private Path backingFile;
    private String backingFormat = "raw";
    private Path overlay;
    private QemuPeer running;
    private int overlays;

    /** Boots the guest on the first host. */
    QemuGuest(LinkedHosts hosts, GuestImage image, int downtimeMs, boolean tls) throws IOException {
        this.tls = tls;
        this.hosts = hosts;
        this.downtimeMs = downtimeMs;
        LabLinux linux = LabLinux.prepare(LabCache.ofUser());
        Path initrd = hosts.directory().resolve("initrd");
        BusyboxInitrd.write(linux, initrd, INIT);
        String accelerator =
                GuestRunner.kvm().usable() && HostKvm.runsLinux() ? "kvm -cpu host" : "tcg -cpu Nehalem-v1";
        machine.addAll(List.of((Microvm.PROGRAM + " -M q35 -accel " + accelerator + " -m " + image.memoryMib()
                        + " -nodefaults -display none -no-reboot -serial stdio -device virtio-net-pci,netdev=net"
                        + " -netdev user,id=net" + forward(DatabaseClient.REDIS_PORT)
                        + forward(DatabaseClient.POSTGRES_PORT)
                        + " -device virtio-blk-pci,drive=" + DISK)
                .split(" ")));
        machine.addAll(List.of("-kernel", linux.bzImage().toString(), "-initrd", initrd.toString()));
        machine.addAll(List.of("-append", "console=ttyS0 quiet no_timer_check panic=-1"));
        if (tls) {
            addTlsKeys();
        }
        host = hosts.link().first();
        backingFile = image.disk();
        overlay = createOverlay();
        running = launch(host, overlay);
    }

    /** A pre-shared key changes only the handshake. The data is encrypted as with certificates. */
    private void addTlsKeys() throws IOException {
        byte[] key = new byte[KEY_BYTES];
        new SecureRandom().nextBytes(key);
        Files.writeString(
                hosts.directory().resolve("keys.psk"), "qemu:" + HexFormat.of().formatHex(key) + "\n");
        for (String side : List.of(CLIENT, SERVER)) {
            machine.addAll(
                    List.of("-object", "tls-creds-psk,id=" + side + ",endpoint=" + side + ",dir=" + hosts.directory()));
        }
    }

    private static String forward(int port) {
        return ",hostfwd=tcp:127.0.0.1:" + port + "-:" + port;
    }

    private Path createOverlay() {
        Path file = hosts.directory().resolve("overlay-" + ++overlays);
        External.run(
                STEP_TIMEOUT_S,
                List.of(
                        IMAGE_TOOL,
                        "create",
                        "-f",
                        "qcow2",
                        "-b",
                        backingFile.toString(),
                        "-F",
                        backingFormat,
                        file.toString()));
        return file;
    }

    private QemuPeer launch(Namespace where, Path disk, String... options) throws IOException {
        List<String> command = new ArrayList<>(machine);
        command.addAll(List.of("-drive", "if=none,format=qcow2,id=" + DISK + ",file=" + disk));
        command.addAll(List.of(options));
        return hosts.teardown().add(QemuPeer.start(hosts.directory(), "qemu-" + overlays, where.wrap(command)));
    }

    /** Gives the other host the disk as it is now, so that the next migration mirrors only later writes. */
    void shareSnapshot() throws IOException {
        backingFile = overlay;
        backingFormat = "qcow2";
        overlay = createOverlay();
        running.execute(
                "blockdev-snapshot-sync",
                Map.of("device", DISK, "snapshot-file", overlay.toString(), "mode", "existing"));
    }

    /** Migrates the guest to the other host. Returns nothing if the migration was cancelled after {@code limitMs}. */
    Optional<Move> migrate(QemuSetting setting, long limitMs) throws IOException {
        ShapedLink link = hosts.link();
        Namespace to = host.equals(link.first()) ? link.second() : link.first();
        String memoryUri = "tcp:" + to.address() + ":" + MEMORY_PORT;
        running.clearEvents();
        LinkMeter meter = new LinkMeter(link);
        Path targetOverlay = createOverlay();
        QemuPeer target = launch(to, targetOverlay, "-incoming", "defer");
        setting.apply(running, downtimeMs);
        setting.apply(target, downtimeMs);
        Map<String, Object> server = new HashMap<>(
                Map.of("addr", Map.of("type", "inet", "data", Map.of("host", to.address(), "port", DISK_PORT))));
        if (tls) {
            server.put("tls-creds", SERVER);
            running.execute("migrate-set-parameters", Map.of("tls-creds", CLIENT));
            target.execute("migrate-set-parameters", Map.of("tls-creds", SERVER));
        }
        target.execute("nbd-server-start", server);
        target.execute("nbd-server-add", Map.of("device", DISK, "writable", true));
        target.execute("migrate-incoming", Map.of("uri", memoryUri));
        long startedMs = meter.elapsedMs();

        String diskUri = tls
                ? "json:{'driver':'raw','file':{'driver':'nbd','export':'%s','tls-creds':'%s','server':{'type':'inet','host':'%s','port':'%s'}}}"
                        .formatted(DISK, CLIENT, to.address(), DISK_PORT)
                : "nbd://" + to.address() + ":" + DISK_PORT + "/" + DISK;
        running.execute(
                "drive-mirror",
                Map.of("device", DISK, "target", diskUri, "format", "raw", "mode", "existing", "sync", "top"));
        if (!running.awaitEvent("BLOCK_JOB_READY", limitMs - meter.elapsedMs())) {
            return cancel(target, targetOverlay);
        }
        long mirroredMs = meter.elapsedMs();
        long diskBytes = running.execute("query-block-jobs", Map.of())
                .path(0)
                .path("offset")
                .asLong();

        running.execute("migrate", Map.of("uri", memoryUri));
        if (!running.awaitEvent("MIGRATION pre-switchover", limitMs - meter.elapsedMs())) {
            return cancel(target, targetOverlay);
        }
        long copiedMs = meter.elapsedMs();
        JsonNode ram = running.execute("query-migrate", Map.of()).path("ram");

        // Cancelling a mirror that is ready completes the copy, and leaves the source's disk as it is.
        running.execute("block-job-cancel", Map.of("device", DISK));
        require(running, "BLOCK_JOB_COMPLETED");
        target.execute("nbd-server-stop", Map.of());
        running.execute("migrate-continue", Map.of("state", "pre-switchover"));
        require(target, "RESUME");
        long resumedMs = meter.elapsedMs();
        require(running, "MIGRATION completed");
        long memoryBytes = running.execute("query-migrate", Map.of())
                .path("ram")
                .path("transferred")
                .asLong();
        double pauseMs = (target.timeOf("RESUME") - running.timeOf("STOP")) / 1e3;
        running.close();
        LinkMeter.Cost cost = meter.stop();
        Files.delete(overlay);
        running = target;
        overlay = targetOverlay;
        host = to;

        long liveBytes = ram.path("transferred").asLong();
        return Optional.of(new Move(
                new LinkMeter.Cost(resumedMs, cost.wireBytes(), cost.cpuMs()),
                pauseMs,
                List.of(
                        new Phase("start of the target", startedMs, 0),
                        new Phase("disk mirror", mirroredMs - startedMs, diskBytes),
                        new Phase(
                                "memory: " + ram.path("normal").asLong() + " pages", copiedMs - mirroredMs, liveBytes),
                        new Phase("switchover", resumedMs - copiedMs, memoryBytes - liveBytes))));
    }

    private Optional<Move> cancel(QemuPeer target, Path targetOverlay) throws IOException {
        String status =
                running.execute("query-migrate", Map.of()).path("status").asText();
        if (status.equals("failed")) {
            throw new IOException("QEMU's migration failed: " + running.execute("query-migrate", Map.of()));
        }
        running.execute("migrate_cancel", Map.of());
        running.execute("block-job-cancel", Map.of("device", DISK, "force", true));
        require(running, "JOB_STATUS_CHANGE null");
        target.close();
        Files.delete(targetOverlay);
        LinkMeter.awaitQuiet(hosts.link());
        return Optional.empty();
    }

    private static void require(QemuPeer qemu, String event) throws IOException {
        if (!qemu.awaitEvent(event, STEP_TIMEOUT_MS)) {
            throw new IOException("QEMU did not send the event " + event + " within " + STEP_TIMEOUT_S + " s");
        }
    }
}
