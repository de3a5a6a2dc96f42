package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import dev.stardust.chaos.External;
import dev.stardust.chaos.soak.DensityWalk;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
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
    private static final String CONTAINER = "dense-container";
    private static final int SHARED_MIB = 16;

    private final PortableNodes pair;

    @TempDir
    Path directory;

    PortableDaxTest(PortableNodes pair) {
        this.pair = pair;
    }

    @AfterEach
    void cleanUp() throws Exception {
        pair.cli().run("rm", "--force", "dense", "dense-copy", CONTAINER);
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

        // Linux would flush the window first, which hangs once QEMU has restored the machine.
        pair.shell("dense", "(sleep 1; busybox poweroff) >/dev/null 2>&1 &");
        out("wait dense");
    }

    @Test
    @Tag("soak")
    void containerAndVmShareOneCopyOfALayer() throws Exception {
        assumeSharing();
        importImage(SHARED_MIB);
        out("run -d --name dense --host node-1 dense");
        pair.shell("dense", "cat /srv/data >/dev/null");
        startContainer();
        awaitOneCopy("dense");

        out("rm --force " + CONTAINER);
        out("run -d --name dense-copy --host node-1 dense");
        out("prune");
        pair.shell("dense-copy", DensityWalk.VERIFY_LAYERS);
        pair.shell("dense", DensityWalk.VERIFY_LAYERS);
        out("rm --force dense");
        String loops = "grep -ls " + pair.first().data() + " /sys/block/loop*/loop/backing_file; true";
        eventually("no VM keeps the layer's loop device", () -> External.run(60, List.of("sh", "-c", loops))
                .isBlank());
    }

    @Test
    @Tag("soak")
    void vmSharesLayersWithAnOlderContainerThroughEveryOperation() throws Exception {
        assumeSharing();
        importImage(SHARED_MIB);
        startContainer();
        DensityWalk walk = new DensityWalk(this::out);
        for (DensityWalk.Step step : List.of(
                DensityWalk.Step.OVERWRITE,
                DensityWalk.Step.RESTORE,
                DensityWalk.Step.SLEEP,
                DensityWalk.Step.VOLUME)) {
            awaitOneCopy("dense");
            walk.take(step);
        }
        walk.take(DensityWalk.Step.MIGRATE, DensityWalk.Step.MIGRATE);
        awaitOneCopy("dense");
        out("rm --force " + CONTAINER);
        startContainer();
        out("run -d --name dense-copy --host node-1 dense");
        awaitOneCopy("dense-copy");
    }

    private void assumeSharing() throws Exception {
        ContainerRequirements.assumeContainers();
        assumeFalse(
                Set.of("tmpfs", "ramfs")
                        .contains(Files.getFileStore(pair.first().data()).type()),
                "not run here: the data directory is in memory, so VMs and containers do not share layers");
    }

    private void startContainer() throws Exception {
        String line = "run -d --runtime container --net none --host node-1 --name " + CONTAINER;
        pair.cli().run((line + " dense mapped-copy /srv/data").split(" ")).ok();
    }

    /** Waits until the VM reads the physical pages that the container maps, and the host caches no second copy. */
    private void awaitOneCopy(String vm) throws Exception {
        int pages = SHARED_MIB << 8;
        eventually("the VM and the container share one copy", () -> {
            pair.shell(vm, "cat /srv/data >/dev/null");
            pair.shell(CONTAINER, "cat /srv/data >/dev/null");
            Set<Long> common = PageFrames.readOnlyShared(LayerCache.shim(pair.first(), CONTAINER)
                    .descendants()
                    .filter(process -> process.info().command().orElse("").endsWith("/mapped-copy"))
                    .findFirst()
                    .orElseThrow());
            int mapped = common.size();
            common.retainAll(PageFrames.readOnlyShared(pair.guestProcess(vm)));
            LayerCache cache = LayerCache.of(pair.first(), CONTAINER);
            System.out.println(common.size() + " of the container's " + mapped + " pages in common; " + cache);
            return common.size() == pages && cache.layerFileBytes() < SHARED_MIB << 19;
        });
        pair.shell(vm, DensityWalk.VERIFY_LAYERS);
        pair.shell(CONTAINER, "busybox sha256sum -cs /srv/sum");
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
