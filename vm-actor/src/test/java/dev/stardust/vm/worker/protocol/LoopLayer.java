package dev.stardust.vm.worker.protocol;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.chunk.store.file.Tool;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.List;
import java.util.Random;

/** A layer file on a read-only loop device, as a container leaves it. */
record LoopLayer(Path file, String device) implements AutoCloseable {
    /** Builds a layer with files of three sizes and a hard link. Ends the test as "not run here" if the host cannot mount it. */
    static LoopLayer attach(Path file, Path scratch) throws IOException {
        assumeTrue(
                "root".equals(System.getProperty("user.name"))
                        && Files.readString(Path.of("/proc/filesystems")).contains("\terofs\n")
                        && Files.exists(Path.of("/usr/bin/mkfs.erofs"))
                        && Files.exists(Path.of("/dev/loop-control")),
                "not run here: mounting a layer needs root, erofs, erofs-utils and loop devices");
        byte[] content = new byte[300_001];
        new Random(1).nextBytes(content);
        Path tree = Files.createDirectory(scratch.resolve("tree"));
        Files.createLink(tree.resolve("large-link"), Files.write(tree.resolve("large"), content));
        Files.write(tree.resolve("medium"), Arrays.copyOfRange(content, 7, 9_000));
        for (int i = 0; i < 20; i++) {
            Files.writeString(tree.resolve("small" + i), "text" + i);
        }
        run("mkfs.erofs", "-Enoinline_data", file.toString(), tree.toString());
        return new LoopLayer(file, run(Tool.ofSystem("losetup"), "--read-only", "--find", "--show", file.toString()));
    }

    /** Runs the shim as a node does, and returns its complaints. */
    String share(Path socket, int maxFiles, Path scratch) throws IOException {
        Path shim = scratch.resolve("stardust-shim");
        try (InputStream in = LoopLayer.class.getResourceAsStream("/dev/stardust/vm/machine/container/stardust-shim")) {
            Files.copy(in, shim, StandardCopyOption.REPLACE_EXISTING);
        }
        Files.setPosixFilePermissions(shim, PosixFilePermissions.fromString("rwx------"));
        return run(shim.toString(), "--share", file.toString(), socket.toString(), Integer.toString(maxFiles));
    }

    private static String run(String... command) throws IOException {
        return Tool.run("erofs-utils", "to test a layer", List.of(command)).strip();
    }

    @Override
    public void close() throws IOException {
        run(Tool.ofSystem("losetup"), "--detach", device);
    }
}
