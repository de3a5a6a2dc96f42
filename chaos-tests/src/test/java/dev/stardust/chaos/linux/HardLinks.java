package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chaos.Operator;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** An image with hard links, and changes to it that must survive a change of kernel. The guest has the image's name. */
final class HardLinks {
    static final String NAME = "linked";

    private HardLinks() {}

    static Path image(Path directory) throws IOException {
        byte[] links = PortableLayersTest.layer(
                "srv/a", "srv/a2=srv/a", "srv/b", "srv/b2=srv/b", "srv/c", "srv/c2=srv/c", "srv/plain", "srv/dir/file");
        return ContainerArchive.write(
                directory.resolve(NAME + ".tar"),
                "{\"Cmd\": [\"sleep\", \"10000\"], \"Env\": [\"PATH=/bin\"]}",
                List.of(ContainerArchive.layer(tar -> {}), links));
    }

    /** After this, only the overlay's index has the content of b2. */
    static void changeOnFirstKernel(Operator user) throws Exception {
        user.shell(NAME, "cd /srv; for f in a b plain; do echo 1 >>$f; done; rm b; busybox mv dir moved");
    }

    static void assertKeptOnSecondKernel(Operator user) throws Exception {
        assertEquals(
                "srv/a 1 2 | srv/b 1 2 | srv/c 2 | srv/plain 1 2 | srv/dir/file | 2 1 2\n", appendAndRead(user, "2"));
    }

    static void assertKeptOnFirstKernelAgain(Operator user) throws Exception {
        assertEquals(
                "srv/a 1 2 3 | srv/b 1 2 3 | srv/c 2 3 | srv/plain 1 2 3 | srv/dir/file | 2 1 2\n",
                appendAndRead(user, "3"));
    }

    /** Writes through one name of each file, and reads through the other. */
    private static String appendAndRead(Operator user, String word) throws Exception {
        return user.shell(
                NAME,
                "cd /srv; for f in a b2 c plain; do echo " + word + " >>$f; done;"
                        + " echo $(for f in a2 b2 c2 plain moved/file; do cat $f; echo '|'; done; busybox stat -c %h a b2 c2)");
    }
}
