package dev.stardust.chaos.lab.cases;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LinuxCase;
import dev.stardust.chaos.lab.LogLines;
import dev.stardust.chaos.net.Network;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.worker.disk.DiskOpener;
import dev.stardust.vm.worker.disk.VolumeBlockBackend;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.agrona.BufferUtil;

/**
 * Live-migrates a Linux guest between two nodes while it writes and verifies its disk. Afterwards the clock must be
 * correct, and no write or heartbeat may be lost or repeated. The guest must be announced and reachable on its new
 * bridge port.
 */
final class LiveMigrationCase implements LinuxCase {
    private static final String VM = "linux";
    private static final String SUBNET = "10.68.0.";
    private static final String GUEST = SUBNET + 9;
    private static final int END_PORT = 9;
    private static final String MAC = "02:53:44:00:00:09";
    private static final int DISK_BYTES = 4 << 20;

    /** At the end of the disk, where the guest does not write. */
    private static final int IMAGE_BYTES = 256 << 10;

    private static final int COPY_BYTES = 256 << 10;
    private static final int BEATS = 5;
    private static final long TOLERANCE_S = 2;
    private static final int LOOK_MS = 200;

    @Override
    public String name() {
        return "live-migration";
    }

    @Override
    public boolean hasNodeParts() {
        return true;
    }

    /** The case starts two nodes, and Java is slow in the lab machine. */
    @Override
    public Duration limit() {
        return Duration.ofMinutes(20);
    }

    /** The guest sends no packets by itself, so the bridge can learn its address only from the announcement. */
    @Override
    public String guestCommands() {
        return """
                load virtio_mmio
                load virtio_blk
                echo 1 > /proc/sys/net/ipv6/conf/default/disable_ipv6
                load virtio_net
                ip addr add 10.68.0.9/24 dev eth0
                ip link set eth0 up
                dd if=/dev/urandom of=/tmp/memory bs=64k count=64 2> /dev/null
                sum=$(md5sum < /tmp/memory)
                block() { yes "block $1" | head -c 4096; }
                nc -l -p 9 > /tmp/end &
                n=0
                while [ $n -lt 900 ] && [ ! -s /tmp/end ]; do
                  n=$((n + 1))
                  block $n > /tmp/new
                  dd if=/tmp/new of=/dev/vda bs=4k seek=$n conv=fsync 2> /dev/null
                  echo 3 > /proc/sys/vm/drop_caches
                  old=$(((n + 1) / 2))
                  block $old > /tmp/old
                  dd if=/dev/vda bs=4k skip=$old count=1 2> /dev/null | cmp -s - /tmp/old || echo "wrong: block $old"
                  echo "beat $n at $(date +%s)"
                  sleep 0.5
                done
                wait
                i=0
                while [ $i -lt $n ]; do
                  i=$((i + 1))
                  block $i
                done > /tmp/all
                echo 3 > /proc/sys/vm/drop_caches
                dd if=/dev/vda bs=4k skip=1 count=$n 2> /dev/null | cmp -s - /tmp/all && echo "all $n blocks are right"
                [ "$(md5sum < /tmp/memory)" = "$sum" ] && echo "memory is right"
                echo "disk: $(md5sum < /dev/vda)"
                """;
    }

    @Override
    public void run(LabContext lab) throws Exception {
        try (Network network = Network.create("labmig", SUBNET)) {
            String md5;
            Path two = lab.directory().resolve(NodePair.TWO);
            try (NodePair nodes = NodePair.start(lab.directory())) {
                lab.note("two nodes up");
                nodes.importImage("disk", image(lab.directory()));
                nodes.run(vm(lab, network));
                md5 = move(lab, nodes, new BridgePorts(network.bridge()));
            }
            LabContext.check(
                    md5OfDisk(two).equals(md5),
                    "the disk's content on the target host differs from what the guest read");
        }
    }

    /** Migrates and checks the guest, and returns the MD5 of the disk that the guest prints last. */
    private static String move(LabContext lab, NodePair nodes, BridgePorts ports)
            throws IOException, InterruptedException {
        LogLines before = lab.follow(nodes.vmDirectory(NodePair.ONE, VM).resolve("serial.log"));
        LogLines after = lab.follow(nodes.vmDirectory(NodePair.TWO, VM).resolve("serial.log"));
        long offsetS = offsetS(before.await("beat " + BEATS + " "));
        Set<String> oldTaps = ports.taps();
        Vms.Migration told = nodes.migrate(VM, NodePair.TWO);
        long beatAtSwitch = lastBeat(after.lines());
        lab.note(told.rounds().size() + " rounds, " + told.bytes() / 1024 + " KiB, paused " + told.pausedUs() / 1000
                + " ms, total " + told.totalMs() + " ms");
        awaitAnnouncement(ports, oldTaps);
        long now = offsetS(after.await("beat " + (beatAtSwitch + BEATS) + " "));
        LabContext.check(
                Math.abs(now - offsetS) <= TOLERANCE_S,
                "the guest's clock is off by " + (now - offsetS) + " s after the migration");
        TcpTransfer.send(GUEST, END_PORT, 1);
        String disk = after.await("disk: ");
        List<String> lines = after.lines();
        long last = lastBeat(lines);
        LabContext.check(
                lines.contains("all " + last + " blocks are right"), "a disk block is corrupt after the migration");
        LabContext.check(lines.contains("memory is right"), "the guest's memory is corrupt after the migration");
        LabContext.check(
                lines.stream().noneMatch(l -> l.startsWith("wrong: ")), "the guest read back a corrupt disk block");
        List<Long> beats = lines.stream()
                .filter(l -> l.startsWith("beat "))
                .map(LiveMigrationCase::number)
                .toList();
        LabContext.check(
                beats.equals(IntStream.rangeClosed(1, (int) last)
                        .mapToObj(Long::valueOf)
                        .toList()),
                "heartbeats are missing or repeated: " + beats);
        awaitEnded(nodes);
        lab.note(last + " beats");
        return disk.split(" ")[1];
    }

    /** Waits until the bridge has learned the guest's address on its new port. Nothing may contact the guest before. */
    private static void awaitAnnouncement(BridgePorts ports, Set<String> oldTaps)
            throws IOException, InterruptedException {
        while (true) {
            Set<String> taps = ports.taps();
            taps.removeAll(oldTaps);
            if (taps.stream().anyMatch(tap -> ports.heard(MAC, tap))) {
                return;
            }
            Thread.sleep(LOOK_MS); // The case's timeout ends this loop.
        }
    }

    private static void awaitEnded(NodePair nodes) throws IOException, InterruptedException {
        Vms.Vm vm = nodes.vm(VM);
        while (!vm.state().equals("ended")) {
            Thread.sleep(LOOK_MS);
            vm = nodes.vm(VM);
        }
        LabContext.check(
                vm.host().equals(NodePair.TWO) && vm.epoch() == 2,
                "the cluster state should show the VM on the target host at epoch 2, but shows " + vm);
    }

    private static ObjectNode vm(LabContext lab, Network network) {
        ObjectNode vm = JsonNodeFactory.instance
                .objectNode()
                .put("name", VM)
                .put("memory", LinuxGuest.MEMORY_MIB + "MiB")
                .put("host", NodePair.ONE)
                .put("kernel", lab.files().bzImage().toString())
                .put("initrd", lab.files().initramfs().toString())
                .put("args", lab.commandLine())
                .put("image", "disk");
        vm.putArray("networks")
                .addObject()
                .put("type", "bridged")
                .put("bridge", network.bridge())
                .put("mac", MAC);
        return vm;
    }

    private static Path image(Path directory) throws IOException {
        byte[] content = new byte[IMAGE_BYTES];
        new Random(1).nextBytes(content);
        ByteBuffer disk = ByteBuffer.allocate(DISK_BYTES).put(DISK_BYTES - IMAGE_BYTES, content);
        return Files.write(directory.resolve("disk.raw"), disk.array());
    }

    /** How far the guest's timestamp in the line is ahead of the host's current time. */
    private static long offsetS(String beat) {
        return Long.parseLong(beat.substring(beat.lastIndexOf(' ') + 1)) - System.currentTimeMillis() / 1000;
    }

    private static long number(String beat) {
        return Long.parseLong(beat.split(" ")[1]);
    }

    private static long lastBeat(List<String> lines) {
        return lines.stream()
                .filter(l -> l.startsWith("beat "))
                .mapToLong(LiveMigrationCase::number)
                .max()
                .orElse(0);
    }

    /** Computes the disk's MD5 on the host, from the second node's files. */
    private static String md5OfDisk(Path data) throws IOException, NoSuchAlgorithmException {
        Path vm = data.resolve("vms").resolve(VM);
        MessageDigest digest = MessageDigest.getInstance("MD5");
        ByteBuffer part = ByteBuffer.allocateDirect(COPY_BYTES);
        try (DiskOpener opener = new DiskOpener(data.resolve("segments"));
                VolumeBlockBackend disk =
                        opener.open(vm.resolve("disk-0.extents"), vm.resolve("disk-0.delta"), false)) {
            for (long at = 0; at < disk.sizeBytes(); at += COPY_BYTES) {
                int length = (int) Math.min(COPY_BYTES, disk.sizeBytes() - at);
                disk.read(at, BufferUtil.address(part), length);
                digest.update(part.clear().limit(length));
            }
        }
        return HexFormat.of().formatHex(digest.digest());
    }
}
