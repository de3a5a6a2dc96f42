package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.net.ShapedLink;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Replicates chunks over a link on which a full send queue takes longer than the timeout of a request. */
@Tag("soak")
@Timeout(600)
class SlowLinkTest {
    private static final int PORT_BASE = 7710;
    private static final int RANDOM_BYTES = 64 << 20;

    @Test
    void anImportReachesTheOtherHost(@TempDir Path directory) throws Exception {
        Path disk = writeDisk(directory.resolve("disk.raw"));
        try (Teardown teardown = new Teardown()) {
            ShapedLink link = teardown.add(ShapedLink.create("sdslow", "10.213.17.", new ShapedLink.Shape(10, 0, 0)));
            LocalCluster nodes = teardown.add(new LocalCluster(directory, List.of()));
            Member near = nodes.add("near", link.first().address(), PORT_BASE, link.first()::wrap);
            nodes.add("far", link.second().address(), PORT_BASE, link.second()::wrap);
            nodes.form(Operator.LIMIT_MS);

            Cli.of(nodes, near)
                    .runLong("image", "import", "--name", "random", disk.toString())
                    .ok();

            long sent = link.sentBytes(link.first());
            assertTrue(sent > RANDOM_BYTES, "only " + sent + " bytes crossed the link");
        }
    }

    /** The data compresses to a quarter, so the queue has more batches than the other host accepts at once. */
    private static Path writeDisk(Path file) throws IOException {
        Random random = new Random(1);
        byte[] piece = new byte[1024];
        try (OutputStream out = Files.newOutputStream(file)) {
            for (int written = 0; written < RANDOM_BYTES; written += piece.length) {
                random.nextBytes(piece);
                out.write(Arrays.copyOf(piece, 4 * piece.length));
            }
        }
        return file;
    }
}
