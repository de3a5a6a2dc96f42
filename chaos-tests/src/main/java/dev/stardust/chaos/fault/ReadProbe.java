package dev.stardust.chaos.fault;

import static dev.stardust.chaos.ToolException.require;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;

/**
 * Checks that the cluster serves correct disk data. It imports a random image, and starts guests that read the whole
 * image and print its checksum.
 */
final class ReadProbe {
    private static final int BLOCK_BYTES = 4_096;

    /** About 120 chunks, so that each of the five hosts is the first choice for some of them. */
    private static final int BYTES = 4 << 20;

    private static final String NAME = "probe";

    private final LocalCluster nodes;
    private final Member asked;
    private final long stamp;
    private final String sha256;

    /** Imports the image through one node, which also receives all later requests. */
    ReadProbe(LocalCluster nodes, Member asked, Random random) throws IOException {
        this.nodes = nodes;
        this.asked = asked;
        stamp = random.nextLong();
        byte[] bytes = new byte[BYTES];
        random.nextBytes(bytes);
        for (int at = 0; at < BYTES; at += BLOCK_BYTES) {
            ByteBuffer.wrap(bytes).putLong(at, stamp);
        }
        sha256 = Sha256.of(bytes);
        Path file = Files.write(nodes.directory().resolve("probe.raw"), bytes);
        job("/images", Map.of("name", NAME, "path", file.toString()));
    }

    /** The marker at the start of each block. The rest is random, so the chunk store keeps the blocks uncompressed. */
    long stamp() {
        return stamp;
    }

    void requireReadOn(Member host) {
        require(isReadOn(host), "a guest on " + host.name() + " got a disk error");
    }

    /** Whether a guest on the host reads the whole image without an I/O error. Wrong data fails the run. */
    private boolean isReadOn(Member host) {
        job(
                "/vms",
                Map.of(
                        "name",
                        NAME,
                        "memory",
                        "16MiB",
                        "disks",
                        List.of(Map.of("image", NAME)),
                        "args",
                        "rate_mibs=0",
                        "host",
                        host.name()));
        Path serial = host.serialLog(NAME);
        LocalCluster.await("a guest on " + host.name() + " reads its disk", ChaosCluster.LIMIT_MS, () -> {
            GuestLog log = GuestLog.read(serial);
            return log.diskSha256().isPresent()
                    || log.complaints().stream().anyMatch(line -> line.contains("a read failed"));
        });
        Optional<String> read = GuestLog.read(serial).diskSha256();
        require(
                read.stream().allMatch(sha256::equals),
                "a guest on " + host.name() + " read data that differs from its image");
        nodes.client(asked).delete("/vms/" + NAME + "?force=true");
        LocalCluster.await(
                "the probe VM is removed from " + host.name(),
                ChaosCluster.LIMIT_MS,
                () -> !Files.exists(host.vmDirectory(NAME)));
        return read.isPresent();
    }

    /** Removes the image, so that the next probe can use the name. */
    void remove() {
        nodes.client(asked).delete("/images/" + NAME);
    }

    private void job(String path, Object body) {
        ApiClient api = nodes.client(asked);
        Jobs.await(api, api.post(path, body), path, state -> {});
    }
}
