package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.format.FileNode.Kind;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkStore;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Compares every field of {@link FileNode} across import, commit and save. */
class FileMetadataTest {
    /** These describe a file's place in a layer, and not the file. */
    private static final Set<String> NOT_METADATA = Set.of("children", "opaque", "version");

    private static final byte[] CAPABILITY = HexFormat.of().parseHex("0100000200200000" + "0".repeat(24));
    private static final byte[] ACL = HexFormat.of()
            .parseHex("02000000" + "0100060000000000" + "02000400e8030000" + "0400040000000000" + "1000040000000000"
                    + "2000040000000000");

    /** For each field, a change of only that field. */
    private static final Map<String, Consumer<FileNode>> CHANGES = Map.of(
            "kind", root -> root.put("changed-kind", owned(Kind.FIFO)),
            "mode", root -> root.child("changed-mode").owned(06711, 70_000, 5, 1000),
            "uid", root -> root.child("changed-uid").owned(0644, 3_000_000_000L, 5, 1000),
            "gid", root -> root.child("changed-gid").owned(0644, 70_000, 3_000_000, 1000),
            "modifiedS", root -> root.child("changed-modifiedS").owned(0644, 70_000, 5, 2_000_000_000),
            "xattrs", root -> root.child("changed-xattrs").xattrs().put("user.a b+c/d", new byte[] {0, -1}),
            "content", root -> root.child("changed-content").with(new Zeros(3)),
            "target", root -> root.child("symlink").to("x/".repeat(100)),
            "major", root -> root.child("character").device(300, 3),
            "minor", root -> root.child("block").device(8, 70_000));

    @TempDir
    Path dir;

    private ChunkStore store;

    private record Zeros(long sizeBytes) implements Content {
        @Override
        public void copyTo(OutputStream to) throws IOException {
            to.write(new byte[(int) sizeBytes]);
        }
    }

    @BeforeEach
    void open() throws IOException {
        store = ChunkStore.open(dir.resolve("chunks"));
    }

    @AfterEach
    void close() throws IOException {
        store.close();
    }

    private static Stream<Field> fields() {
        return Stream.of(FileNode.class.getDeclaredFields())
                .filter(field -> !field.isSynthetic() && !NOT_METADATA.contains(field.getName()));
    }

    private static FileNode owned(Kind kind) {
        return new FileNode(kind).owned(kind == Kind.SYMLINK ? 0777 : 0644, 70_000, 5, 1000);
    }

    private static FileNode original() {
        FileNode root = new FileNode(Kind.DIRECTORY).owned(0755, 0, 0, 1000);
        CHANGES.keySet().forEach(field -> root.put("changed-" + field, owned(Kind.REGULAR)));
        root.put("symlink", owned(Kind.SYMLINK).to("a"));
        root.put("character", owned(Kind.CHARACTER_DEVICE).device(1, 3));
        root.put("block", owned(Kind.BLOCK_DEVICE).device(8, 1));
        root.put("shared", owned(Kind.DIRECTORY).owned(03777, 7, 8, 2000));
        root.put("acl", owned(Kind.REGULAR));
        root.child("acl").xattrs().put("system.posix_acl_access", ACL);
        FileNode program = owned(Kind.REGULAR).owned(04755, 7, 8, 3000).with(new Zeros(9));
        program.xattrs().put("security.capability", CAPABILITY);
        List.of("program", "program-link").forEach(name -> root.put(name, program));
        FileNode split = owned(Kind.REGULAR);
        List.of("split-1", "split-2").forEach(name -> root.put(name, split));
        List.of("joined-1", "joined-2").forEach(name -> root.put(name, owned(Kind.REGULAR)));
        return root;
    }

    /** Returns each field of each file, and the first name of its inode. */
    private static Map<String, String> describe(FileNode root) throws Exception {
        Map<String, FileNode> files = new TreeMap<>();
        new MergedTree(root).walk(files::put);
        files.remove("");
        IdentityHashMap<FileNode, String> inodes = new IdentityHashMap<>();
        Map<String, String> all = new TreeMap<>();
        for (Map.Entry<String, FileNode> file : files.entrySet()) {
            all.put(file.getKey() + " inode", inodes.computeIfAbsent(file.getValue(), node -> file.getKey()));
            for (Field field : fields().toList()) {
                field.setAccessible(true);
                all.put(file.getKey() + " " + field.getName(), text(field.get(file.getValue())));
            }
        }
        return all;
    }

    private static String text(Object value) throws IOException {
        if (value instanceof Content content) {
            ByteArrayOutputStream bytes = new ByteArrayOutputStream();
            content.copyTo(bytes);
            return HexFormat.of().formatHex(bytes.toByteArray());
        }
        return value instanceof Map<?, ?> xattrs
                ? xattrs.entrySet().stream()
                        .map(xattr -> xattr.getKey() + "=" + HexFormat.of().formatHex((byte[]) xattr.getValue()))
                        .sorted()
                        .toList()
                        .toString()
                : value.toString();
    }

    private void assertFiles(FileNode expected, ImportResult image) throws Exception {
        LayeredDisk disk = LayeredDisk.fetch(image.root(), store);
        Map<String, String> found = describe(disk.merged(disk.layers().size()));
        Map<String, String> wanted = describe(expected);
        wanted.forEach((field, value) -> assertEquals(value, found.get(field), field));
        assertEquals(wanted.keySet(), found.keySet());
    }

    private Path work() throws IOException {
        return Files.createTempDirectory(dir, "work");
    }

    private ImportResult load(byte[]... layers) throws IOException {
        Path archive = Files.write(work().resolve("image.tar"), TestOci.dockerArchive(layers));
        return LayeredImport.store(archive, "image", new KnownLayers(store), store, work(), Progress.NONE)
                .orElseThrow()
                .disk();
    }

    private static byte[] tar(FileNode root) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (TreeTar tar = new TreeTar(bytes, true)) {
            tar.writeLayer(root);
        }
        return bytes.toByteArray();
    }

    @Test
    void everyFieldSurvivesCommitAndSave() throws Exception {
        assertEquals(
                fields().map(Field::getName).collect(Collectors.toSet()),
                CHANGES.keySet(),
                "add a change for each new field");
        FileNode guest = original();
        CHANGES.values().forEach(change -> change.accept(guest));
        guest.put("split-2", owned(Kind.REGULAR));
        guest.put("joined-2", guest.child("joined-1"));
        ImportResult image = load(tar(original()));
        assertFiles(original(), image);
        ImportResult ext4 = LayeredDisk.fetch(load(tar(guest)).root(), store).flatten(work());

        ImportResult committed =
                new LayerCommit(store, new KnownLayers(store), work()).ofFlat(ext4.manifest(), image.manifest());

        assertFiles(guest, committed);
        LayeredDisk disk = LayeredDisk.fetch(committed.root(), store);
        List<byte[]> saved = new ArrayList<>();
        for (LayerTable.Layer layer : disk.layers()) {
            ByteArrayOutputStream bytes = new ByteArrayOutputStream();
            disk.writeTar(layer, bytes);
            saved.add(bytes.toByteArray());
        }
        assertFiles(guest, load(saved.toArray(byte[][]::new)));
        ByteArrayOutputStream flat = new ByteArrayOutputStream();
        ExtFiles.writeTar(StoredExt4.copy(ext4.manifest(), 0, store, work()), work(), flat);
        assertFiles(guest, load(flat.toByteArray()));
    }

    @Test
    void aHardLinkRepeatsTheMetadataThatDockerAppliesToItsFile() throws IOException {
        List<String> found = new ArrayList<>();
        try (TarArchiveInputStream in = new TarArchiveInputStream(new ByteArrayInputStream(tar(original())))) {
            for (TarArchiveEntry e = in.getNextEntry(); e != null; e = in.getNextEntry()) {
                if (e.isLink()) {
                    found.add("%s %o %d:%d %d %s"
                            .formatted(
                                    e.getLinkName(),
                                    e.getMode(),
                                    e.getLongUserId(),
                                    e.getLongGroupId(),
                                    e.getLastModifiedTime().toMillis(),
                                    e.getExtraPaxHeaders().keySet()));
                }
            }
        }
        assertEquals(
                List.of(
                        "./program 4755 7:8 3000000 [SCHILY.xattr.security.capability]",
                        "./split-1 644 70000:5 1000000 []"),
                found);
    }
}
