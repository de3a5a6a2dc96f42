package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.format.FileNode.Kind;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkStore;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Modification times that do not fit 31 bits survive each conversion of an image. */
class FileTimesTest {
    private static final long YEAR_2040 = 2_208_988_800L;
    private static final Map<String, Long> TIMES = Map.of(
            "1901",
            -(1L << 31),
            "1960",
            -315_619_200L,
            "1969",
            -1L,
            "2038",
            1L << 31,
            "a \"quoted\" name",
            YEAR_2040,
            "not UTF-8 \udcff",
            YEAR_2040,
            "2106",
            1L << 32,
            "2300",
            10_413_792_000L);

    @TempDir
    Path dir;

    private static byte[] tar(Map<String, Long> times) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (TreeTar tar = new TreeTar(bytes, true)) {
            for (Map.Entry<String, Long> time : times.entrySet()) {
                tar.write(time.getKey(), new FileNode(Kind.DIRECTORY).owned(0755, 0, 0, time.getValue()));
                tar.write(time.getKey() + "/file", new FileNode(Kind.REGULAR).owned(0644, 0, 0, time.getValue()));
                tar.write(
                        time.getKey() + "/link",
                        new FileNode(Kind.SYMLINK)
                                .owned(0777, 0, 0, time.getValue())
                                .to(".."));
            }
        }
        return bytes.toByteArray();
    }

    private static void assertTimes(Map<String, Long> times, FileNode root) {
        times.forEach((name, time) -> {
            for (String path : new String[] {name, name + "/file", name + "/link"}) {
                assertEquals(time, root.find(path).modifiedS(), path);
            }
        });
    }

    private Path flatImage(Map<String, Long> times) throws IOException {
        Path image = Files.createFile(dir.resolve("image"));
        ArchiveImage.make(Files.write(dir.resolve("in.tar"), tar(times)), image, dir);
        return image;
    }

    @Test
    void flatImportAndExportKeepTimes() throws Exception {
        Path image = flatImage(TIMES);
        Ext4Inspector.output("e2fsck", "-fn", image.toString());
        Path exported = dir.resolve("out.tar");
        ExtFiles.writeTar(image, dir, Files.newOutputStream(exported));
        try (Spool spool = new Spool(dir, 1 << 20)) {
            assertTimes(TIMES, ArchiveImage.read(exported, spool, dir).root());
        }
    }

    @Test
    void directoryImportKeepsTimes() throws Exception {
        Path tree = Files.createDirectory(dir.resolve("my tree"));
        Path archive = Files.write(dir.resolve("in.tar"), tar(TIMES));
        Ext4Inspector.output("tar", "-xf", archive.toString(), "--warning=none", "-C", tree.toString());
        Path image = Files.createFile(dir.resolve("image"));
        Ext4.make(Files.createSymbolicLink(dir.resolve("alias"), tree), image);
        assertTimes(TIMES, ExtFiles.extract(image, dir));
    }

    @Test
    void layeredImportFlatteningAndCommitKeepTimes() throws IOException {
        try (ChunkStore store = ChunkStore.open(dir.resolve("chunks"))) {
            KnownLayers known = new KnownLayers(store);
            Path archive = Files.write(dir.resolve("in.tar"), TestOci.dockerArchive(tar(TIMES)));
            var imported = LayeredImport.store(archive, "image", known, store, dir, Progress.NONE)
                    .orElseThrow();
            var flat = LayeredDisk.fetch(imported.disk().root(), store).flatten(dir);
            var committed = new LayerCommit(store, known, dir).ofFlat(flat.manifest(), null);
            assertTimes(TIMES, LayeredDisk.fetch(committed.root(), store).merged(1));
        }
    }

    @Test
    void timesOutsideTheRangeOfExt4AreClamped() throws IOException {
        Path image = flatImage(Map.of("early", -(1L << 35), "late", 1L << 35));
        assertTimes(Map.of("early", -(1L << 31), "late", 15_032_385_535L), ExtFiles.extract(image, dir));
    }

    @Test
    void nameWithALineBreakNeverReachesDebugfs() {
        assertThrows(BadArchiveException.class, () -> flatImage(Map.of("a\nb", YEAR_2040)));
    }
}
