package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.net.ShapedLink;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import java.nio.file.Files;
import java.nio.file.Path;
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

    @Test
    void anImportReachesTheOtherHost(@TempDir Path folder) throws Exception {
        byte[] data = new byte[40 << 20];
        new Random(1).nextBytes(data);
        Path disk = Files.write(folder.resolve("disk.raw"), data);
        try (Teardown teardown = new Teardown()) {
            ShapedLink link = teardown.add(ShapedLink.create("sdslow", "10.213.17.", new ShapedLink.Shape(10, 0, 0)));
            LocalCluster nodes = teardown.add(new LocalCluster(folder, List.of()));
            Member near = nodes.add("near", link.first().address(), PORT_BASE, link.first()::wrap);
            nodes.add("far", link.second().address(), PORT_BASE, link.second()::wrap);
            nodes.form(Operator.LIMIT_MS);

            Cli.of(nodes, near)
                    .runLong("image", "import", "--name", "random", disk.toString())
                    .ok();

            long sent = link.sentBytes(link.first());
            assertTrue(sent > data.length, "only " + sent + " bytes crossed the link");
        }
    }
}
