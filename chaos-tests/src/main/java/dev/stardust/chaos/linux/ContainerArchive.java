package dev.stardust.chaos.linux;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;
import org.apache.commons.compress.archivers.tar.TarConstants;

/**
 * Writes a small container image in the format of {@code docker save}, for tests. It contains busybox, its applet links
 * and a user named ann.
 */
public final class ContainerArchive {
    private static final int PROGRAM = 0100755;
    private static final int TEXT = 0100644;
    private static final String DIRECTORIES = "bin/ dev/ etc/ proc/ root/ run/ srv/ sys/ tmp/";
    private static final String PROGRAMS =
            "cat chmod cut date echo grep hostname id ls mkdir ps pwd rm sh sleep stty tail tar"
                    + " test touch tr true umount uname wc";

    private ContainerArchive() {}

    /**
     * Writes an image with the given JSON as the {@code config} section of its configuration. The image is named after
     * the file, without the extension.
     */
    public static Path write(Path file, String config) throws IOException {
        return write(file, config, tar -> {});
    }

    /** Writes an image that also has these files of this machine, at the same paths and executable. */
    public static Path withHostFiles(Path file, Collection<Path> hostFiles) throws IOException {
        return withHostFiles(file, hostFiles, Map.of());
    }

    /** Also adds the files of {@code renamed}, each at the absolute path that is its key. */
    public static Path withHostFiles(Path file, Collection<Path> hostFiles, Map<String, Path> renamed)
            throws IOException {
        return write(file, "{}", tar -> {
            for (Map.Entry<String, Path> each : renamed.entrySet()) {
                put(tar, each.getKey().substring(1), PROGRAM, Files.readAllBytes(each.getValue()));
            }
            for (Path hostFile : hostFiles) {
                put(tar, hostFile.toString().substring(1), PROGRAM, Files.readAllBytes(hostFile));
            }
        });
    }

    /** Adds entries to the image's layer. */
    @FunctionalInterface
    public interface MoreFiles {
        void addTo(TarArchiveOutputStream layer) throws IOException;
    }

    static Path write(Path file, String config, MoreFiles more) throws IOException {
        return write(file, config, List.of(layer(more)));
    }

    /** Writes an image of these tars, lowest first. */
    public static Path write(Path file, String config, List<byte[]> layers) throws IOException {
        List<String> names = IntStream.range(0, layers.size())
                .mapToObj(i -> "layer-" + i + ".tar")
                .toList();
        ObjectMapper json = new ObjectMapper();
        ObjectNode all = json.createObjectNode().put("os", "linux").put("architecture", "amd64");
        all.set("config", json.readTree(config));
        all.set(
                "rootfs",
                json.valueToTree(Map.of(
                        "type",
                        "layers",
                        "diff_ids",
                        layers.stream().map(layer -> "sha256:" + sha256(layer)).toList())));
        String name = file.getFileName().toString().split("\\.")[0];
        try (OutputStream out = Files.newOutputStream(file);
                TarArchiveOutputStream tar = new TarArchiveOutputStream(out)) {
            put(
                    tar,
                    "manifest.json",
                    TEXT,
                    json.writeValueAsBytes(List.of(Map.of(
                            "Config",
                            "config.json",
                            "RepoTags",
                            List.of("localhost/" + name + ":latest"),
                            "Layers",
                            names))));
            put(tar, "config.json", TEXT, json.writeValueAsBytes(all));
            for (int i = 0; i < layers.size(); i++) {
                put(tar, names.get(i), TEXT, layers.get(i));
            }
        }
        return file;
    }

    /** Returns a layer with only these files. */
    public static byte[] tar(MoreFiles files) throws IOException {
        ByteArrayOutputStream layer = new ByteArrayOutputStream();
        try (TarArchiveOutputStream tar = new TarArchiveOutputStream(layer)) {
            files.addTo(tar);
        }
        return layer.toByteArray();
    }

    /** Returns the layer with busybox. */
    public static byte[] layer(MoreFiles more) throws IOException {
        return tar(tar -> {
            for (String directory : DIRECTORIES.split(" ")) {
                TarArchiveEntry entry = new TarArchiveEntry(directory);
                entry.setMode(directory.equals("tmp/") ? 041777 : 040755);
                tar.putArchiveEntry(entry);
                tar.closeArchiveEntry();
            }
            put(tar, "bin/busybox", PROGRAM, Files.readAllBytes(Path.of("/bin/busybox")));
            for (String program : PROGRAMS.split(" ")) {
                linkToBusybox(tar, program);
            }
            put(tar, "etc/passwd", TEXT, text("root:x:0:0::/root:/bin/sh\nann:x:1000:1000::/srv:/bin/sh\n"));
            put(tar, "etc/group", TEXT, text("root:x:0:\nann:x:1000:\n"));
            more.addTo(tar);
        });
    }

    /** Adds an applet to {@code /bin}. */
    public static void linkToBusybox(TarArchiveOutputStream tar, String program) throws IOException {
        TarArchiveEntry link = new TarArchiveEntry("bin/" + program, TarConstants.LF_SYMLINK);
        link.setLinkName("busybox");
        tar.putArchiveEntry(link);
        tar.closeArchiveEntry();
    }

    private static byte[] text(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    static String sha256(byte[] bytes) {
        try {
            return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(bytes));
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    public static void put(TarArchiveOutputStream tar, String name, int mode, byte[] bytes) throws IOException {
        TarArchiveEntry entry = new TarArchiveEntry(name);
        entry.setMode(mode);
        entry.setSize(bytes.length);
        tar.putArchiveEntry(entry);
        tar.write(bytes);
        tar.closeArchiveEntry();
    }
}
