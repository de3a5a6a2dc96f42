package dev.stardust.chaos.fault;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;

/** Mounts a small tmpfs on each node's data directory, so that a test can fill one node's disk. */
final class SmallDisks implements AutoCloseable {
    private static final int TIMEOUT_S = 60;
    private static final String BALLAST = "ballast";

    private final List<Path> mounted = new ArrayList<>();

    void mount(Member host) throws IOException {
        Files.createDirectory(host.data());
        run(
                "mount",
                "-t",
                "tmpfs",
                "-o",
                "size=1g,mode=700",
                "tmpfs",
                host.data().toString());
        mounted.add(host.data());
    }

    /** Preallocates 1 MiB, so that the file can grow when its disk is full. */
    static void reserve(Path file) throws IOException {
        run(
                "fallocate",
                "--keep-size",
                "--offset",
                Long.toString(Files.size(file)),
                "--length",
                "1MiB",
                file.toString());
    }

    /** Uses up all free space. */
    static void fill(Member host) throws IOException {
        ByteBuffer zeros = ByteBuffer.allocate(1 << 20);
        try (FileChannel ballast =
                FileChannel.open(host.data().resolve(BALLAST), StandardOpenOption.CREATE, StandardOpenOption.APPEND)) {
            while (Files.getFileStore(host.data()).getUsableSpace() > 0) {
                try {
                    ballast.write(zeros.clear());
                } catch (IOException e) {
                    // ENOSPC shows only in the localized message, so check the free space instead.
                    if (Files.getFileStore(host.data()).getUsableSpace() >= zeros.capacity()) {
                        throw e;
                    }
                }
            }
        }
    }

    static void freeSpace(Member host) throws IOException {
        Files.delete(host.data().resolve(BALLAST));
    }

    private static void run(String... command) {
        External.run(TIMEOUT_S, List.of(command));
    }

    /** Unmounts the file systems but keeps their content in place, so that the logs of a failed run survive. */
    @Override
    public void close() throws IOException {
        for (Path disk : mounted) {
            Path kept = Path.of(disk + ".kept");
            try {
                Files.deleteIfExists(disk.resolve(BALLAST));
                run("cp", "-a", disk.toString(), kept.toString());
            } catch (ToolException e) {
                System.err.println("cannot save all node logs: " + e.getMessage());
            } finally {
                run("umount", "--lazy", disk.toString());
            }
            Files.move(kept, disk, StandardCopyOption.REPLACE_EXISTING);
        }
    }
}
