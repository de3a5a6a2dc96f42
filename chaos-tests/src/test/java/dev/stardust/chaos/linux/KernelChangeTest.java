package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chaos.Operator;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Moves a layered VM between the kernels of Debian 12 and 13, whose erofs drivers have different file handles. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(1200)
@ExtendWith(PortableNodes.Pair.class)
class KernelChangeTest {
    private static final String VM = HardLinks.NAME;

    @Test
    void layeredVmKeepsItsHardLinksInBothDirections(PortableNodes pair, @TempDir Path directory) throws Exception {
        Operator user = new Operator(pair.nodes(), pair.first());
        try {
            for (String release : List.of("bookworm", "trixie")) {
                String file = BuiltImages.file("kernel-" + release).toString();
                pair.cli().runLong("kernel", "import", "--name", release, file).ok();
            }
            user.out("image import --kernel bookworm " + HardLinks.image(directory));
            pair.run("-d", "--name", VM, VM).ok();
            HardLinks.changeOnFirstKernel(user);

            setKernel(pair, "trixie", "6.12");
            HardLinks.assertKeptOnSecondKernel(user);

            setKernel(pair, "bookworm", "6.1");
            HardLinks.assertKeptOnFirstKernelAgain(user);
        } finally {
            user.type("rm --force " + VM);
            user.type("image rm " + VM);
            user.type("kernel rm bookworm trixie");
        }
    }

    private static void setKernel(PortableNodes pair, String kernel, String version) throws Exception {
        pair.cli().runLong("kernel", "set", VM, kernel).ok();
        pair.awaitReady(VM);
        assertEquals(version + "\n", pair.shell(VM, "uname -r | cut -d . -f 1-2"));
    }
}
