package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.soak.DensityWalk;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests that Linux guests map their image layers, and what that saves. */
@Tag("linux-portable")
@Timeout(1200)
@ExtendWith(PortableNodes.Pair.class)
class PortableDaxTest {
    private final PortableNodes pair;

    @TempDir
    Path directory;

    PortableDaxTest(PortableNodes pair) {
        this.pair = pair;
    }

    @AfterEach
    void cleanUp() throws Exception {
        pair.cli().run("rm", "--force", "dense", "dense-copy");
        for (String kind : List.of("snapshot", "volume", "image")) {
            for (String name : out(kind + " ls -q")
                    .lines()
                    .filter(line -> line.startsWith("dense"))
                    .toList()) {
                out(kind + " rm " + name);
            }
        }
    }

    private String out(String line, String... more) throws IOException, InterruptedException {
        String typed = line.replaceFirst("^run ", "run --hypervisor " + PortableNodes.HYPERVISOR + " ");
        return pair.cli()
                .run(Stream.concat(Stream.of(typed.split(" ")), Stream.of(more)).toArray(String[]::new))
                .ok()
                .out()
                .strip();
    }

    private void importImage(int dataMib) throws Exception {
        out("image import --name dense", DaxImage.write(directory, dataMib).toString());
    }

    @Test
    void layersStayMappedAndReadOnlyAcrossAMigration() throws Exception {
        importImage(1);
        new DensityWalk(this::out).take(DensityWalk.Step.MIGRATE, DensityWalk.Step.OVERWRITE);
    }

    @Test
    @Tag("soak")
    void layersStayMappedThroughEveryOperation() throws Exception {
        importImage(2);
        new DensityWalk(this::out).take(DensityWalk.Step.values());
    }

    @Test
    @Tag("soak")
    void persistentMemoryAndAnAddedHostDirectoryWorkBesideTheWindow() throws Exception {
        importImage(2);
        DensityWalk walk = new DensityWalk(this::out, "--persistent-memory", "8MiB,max=32MiB");
        pair.shell("dense", "cp /srv/data /run/persistent/data");
        walk.take(DensityWalk.Step.GROW, DensityWalk.Step.RESTORE, DensityWalk.Step.OVERWRITE);
        out("device add dense --volume " + directory + ":/host");
        pair.shell("dense", "cmp /srv/data /run/persistent/data && cp /srv/data /host/data");
        assertArrayEquals(DaxImage.data(2), Files.readAllBytes(directory.resolve("data")));
    }

    @Test
    @Tag("soak")
    void readingLayersCostsNoPrivateMemory() throws Exception {
        importImage(100);
        out("run -d --name dense dense");
        pair.shell("dense", "md5sum /srv/sum");
        out("clone dense --name dense-copy");
        pair.shell("dense-copy", "md5sum /bin/mapped-copy");
        long before = privateKib("dense-copy");
        pair.shell("dense-copy", "md5sum /srv/data");
        long grown = privateKib("dense-copy") - before;
        System.out.println("private memory after reading 100 MiB: " + before + " + " + grown + " KiB");
        assertTrue(grown < 5 << 10, grown + " KiB");
    }

    private long privateKib(String vm) throws IOException {
        return Files.readAllLines(Path.of("/proc/" + pair.guestProcess(vm).pid() + "/status")).stream()
                .filter(line -> line.startsWith("RssAnon") || line.startsWith("RssShmem"))
                .mapToLong(line -> Long.parseLong(line.replaceAll("\\D", "")))
                .sum();
    }

    @Test
    @Tag("soak")
    void kernelWithoutTheDriverReadsTheDisk() throws Exception {
        importImage(2);
        out("run -d --name dense --cmdline module_blacklist=virtio_pmem dense");
        assertTrue(pair.cli()
                .run("exec", "dense", "sh", "-c", DensityWalk.VERIFY_LAYERS)
                .err()
                .contains("is not a DAX file"));
    }
}
