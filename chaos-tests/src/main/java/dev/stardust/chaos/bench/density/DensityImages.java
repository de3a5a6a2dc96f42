package dev.stardust.chaos.bench.density;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.External;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chunk.manifest.Sha256;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestInputStream;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;
import org.apache.commons.compress.archivers.tar.TarFile;

/** Creates the layers and images of benchmarks. */
public final class DensityImages {
    private DensityImages() {}

    /** Returns a tar of Debian's minimal system with Python. */
    static Path debian() throws IOException {
        return LabCache.ofUser()
                .get(
                        "bookworm-python.tar",
                        tar -> External.run(
                                DensityNode.TIMEOUT_S,
                                List.of(
                                        "mmdebstrap",
                                        "--variant=minbase",
                                        "--mode=root",
                                        "--include=python3",
                                        "bookworm",
                                        tar.toString())));
    }

    /** Returns the paths of the largest files of {@link #debian} that together have at least that size. */
    static List<String> largestFiles(long bytes) throws IOException {
        List<String> paths = new ArrayList<>();
        try (TarFile tar = new TarFile(debian())) {
            List<TarArchiveEntry> entries = new ArrayList<>(tar.getEntries());
            entries.sort(Comparator.comparingLong(TarArchiveEntry::getSize).reversed());
            for (long sum = 0; sum < bytes; ) {
                TarArchiveEntry entry = entries.get(paths.size());
                paths.add("/" + entry.getName());
                sum += entry.getSize();
            }
        }
        return paths;
    }

    /** Writes a layer of incompressible files of 1 MiB each, in {@code /data-SEED}. */
    static Path randomLayer(Path file, int seed, int mib) throws IOException {
        Random random = new Random(seed);
        byte[] content = new byte[1 << 20];
        try (TarArchiveOutputStream tar = open(file)) {
            put(tar, "data-" + seed + "/", new byte[0]);
            for (int i = 0; i < mib; i++) {
                random.nextBytes(content);
                put(tar, "data-" + seed + "/" + i, content);
            }
        }
        return file;
    }

    /** Writes an image in the format of {@code docker save}. */
    public static Path archive(Path file, List<Path> layers) throws IOException {
        List<String> names = new ArrayList<>();
        List<String> digests = new ArrayList<>();
        try (TarArchiveOutputStream tar = open(file)) {
            for (Path layer : layers) {
                String name = "%064x/layer.tar".formatted(names.size());
                names.add(name);
                tar.putArchiveEntry(new TarArchiveEntry(layer, name));
                try (DigestInputStream in = new DigestInputStream(Files.newInputStream(layer), Sha256.begin())) {
                    in.transferTo(tar);
                    digests.add("sha256:" + Sha256.end(in.getMessageDigest()));
                }
                tar.closeArchiveEntry();
            }
            ObjectMapper json = new ObjectMapper();
            Map<String, Object> config = Map.of(
                    "os",
                    "linux",
                    "architecture",
                    "amd64",
                    "config",
                    Map.of("Env", List.of("PATH=/usr/bin")),
                    "rootfs",
                    Map.of("type", "layers", "diff_ids", digests));
            Map<String, Object> image =
                    Map.of("Config", "config.json", "RepoTags", List.of("localhost/debian:latest"), "Layers", names);
            put(tar, "config.json", json.writeValueAsBytes(config));
            put(tar, "manifest.json", json.writeValueAsBytes(List.of(image)));
        }
        return file;
    }

    private static TarArchiveOutputStream open(Path file) throws IOException {
        return new TarArchiveOutputStream(new BufferedOutputStream(Files.newOutputStream(file), 1 << 20));
    }

    private static void put(TarArchiveOutputStream tar, String name, byte[] content) throws IOException {
        TarArchiveEntry entry = new TarArchiveEntry(name);
        entry.setSize(content.length);
        tar.putArchiveEntry(entry);
        tar.write(content);
        tar.closeArchiveEntry();
    }
}
