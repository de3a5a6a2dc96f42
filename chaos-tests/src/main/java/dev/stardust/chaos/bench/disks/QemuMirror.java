package dev.stardust.chaos.bench.disks;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;

/**
 * Mounts ext4 on QEMU's quorum driver, with a local file and two NBD servers that it reaches over TLS. Like a container's
 * volume, the disk is a FUSE file on a loop device. QEMU's mirror job is no peer, because it does not pass on flushes.
 */
final class QemuMirror {
    static final String PROGRAM = "qemu-storage-daemon";

    private static final int STANDBYS = 2;
    private static final long SIZE_BYTES = 8L << 30;
    private static final int TIMEOUT_S = 600;

    private final Path directory;
    private final Teardown teardown;

    private QemuMirror(Path directory, Teardown teardown) {
        this.directory = directory;
        this.teardown = teardown;
    }

    static DiskLoad start(DatabaseCluster cluster, Teardown teardown) throws IOException {
        Path directory = Files.createDirectory(cluster.nodes().directory().resolve("qemu"));
        Path mount = new QemuMirror(directory, teardown).mount();
        return new DiskLoad(
                arguments -> External.run(
                        TIMEOUT_S,
                        Stream.concat(Stream.of(cluster.diskload().toString()), Stream.of(arguments.split(" ", -1)))
                                .toList()),
                mount.resolve("file").toString());
    }

    private Path mount() throws IOException {
        byte[] key = new byte[32];
        new SecureRandom().nextBytes(key);
        Files.writeString(
                directory.resolve("keys.psk"), "qemu:" + HexFormat.of().formatHex(key) + "\n");
        StringBuilder quorum = new StringBuilder(
                "driver=quorum,node-name=mirror,vote-threshold=1,read-pattern=fifo,discard=unmap,children.0=copy");
        List<String> primary = new ArrayList<>(copy("primary", "client"));
        int port = LocalCluster.freePortBase(1);
        for (int standby = 1; standby <= STANDBYS; standby++, port++) {
            String name = "standby" + standby;
            List<String> server = new ArrayList<>(copy(name, "server"));
            server.addAll(
                    List.of("--nbd-server", "addr.type=inet,addr.host=127.0.0.1,tls-creds=tls,addr.port=" + port));
            server.addAll(List.of("--export", "type=nbd,id=export,node-name=copy,writable=on"));
            launch(name, server);
            primary.add("--blockdev");
            primary.add("driver=nbd,export=copy,tls-creds=tls,discard=unmap,server.type=inet,server.host=127.0.0.1"
                    + ",server.port=" + port + ",node-name=" + name);
            quorum.append(",children.").append(standby).append('=').append(name);
        }
        Path disk = Files.createFile(directory.resolve("disk"));
        primary.addAll(List.of("--blockdev", quorum.toString()));
        primary.addAll(List.of("--export", "type=fuse,id=export,node-name=mirror,writable=on,mountpoint=" + disk));
        launch("primary", primary);

        String device = run("losetup", "--find", "--show", disk.toString()).strip();
        teardown.add(() -> run("losetup", "--detach", device));
        run("mkfs.ext4", "-q", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=1", "-N", "4096", device);
        Path mount = Files.createDirectory(directory.resolve("mount"));
        run("mount", device, mount.toString());
        teardown.add(() -> run("umount", mount.toString()));
        return mount;
    }

    private List<String> copy(String name, String endpoint) throws IOException {
        Path file = directory.resolve(name + ".raw");
        try (RandomAccessFile sparse = new RandomAccessFile(file.toFile(), "rw")) {
            sparse.setLength(SIZE_BYTES);
        }
        return List.of(
                "--object",
                "tls-creds-psk,id=tls,endpoint=" + endpoint + ",dir=" + directory,
                "--blockdev",
                "driver=file,node-name=copy,discard=unmap,filename=" + file);
    }

    /** The daemon writes its pid file once its exports are ready. */
    private void launch(String name, List<String> options) throws IOException {
        Path ready = directory.resolve(name + ".pid");
        Path log = directory.resolve(name + ".log");
        List<String> command = new ArrayList<>(List.of(PROGRAM, "--pidfile", ready.toString()));
        command.addAll(options);
        Process process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        teardown.add(() -> {
            process.destroy(); // A killed daemon would leave its FUSE mount behind.
            process.onExit().join();
        });
        LocalCluster.await(
                PROGRAM + " is ready", DatabaseCluster.TIMEOUT_MS, () -> Files.exists(ready) || !process.isAlive());
        ToolException.require(process.isAlive(), PROGRAM + " has failed: " + Files.readString(log));
    }

    private static String run(String... command) {
        return External.run(TIMEOUT_S, List.of(command));
    }
}
