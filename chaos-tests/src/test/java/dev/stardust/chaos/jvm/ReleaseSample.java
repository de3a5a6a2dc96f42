package dev.stardust.chaos.jvm;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import org.tukaani.xz.XZInputStream;

/** The files that one release wrote. {@code README.md} in {@link #DIRECTORY} describes them. */
record ReleaseSample(String release) {
    private static final Path DIRECTORY = Cli.home().resolve("chaos-tests/src/test/releases");
    private static final List<String> RELEASES = List.of("0.1a", "0.1b", "0.2", "0.3", "0.4");
    private static final int TAR_S = 60;

    /** Returns the samples of a release and of all later ones. */
    static List<ReleaseSample> allSince(String first) {
        return RELEASES.subList(RELEASES.indexOf(first), RELEASES.size()).stream()
                .map(ReleaseSample::new)
                .toList();
    }

    boolean isSince(String first) {
        return allSince(first).contains(this);
    }

    /** Extracts the sample into a directory. Uses tar, which restores the holes of sparse files. */
    void extract(Path directory) throws IOException {
        Path tar = directory.resolve("sample.tar");
        try (InputStream in = new XZInputStream(Files.newInputStream(DIRECTORY.resolve(release + ".tar.xz")))) {
            Files.copy(in, tar);
        }
        External.run(TAR_S, List.of("tar", "--no-same-owner", "-xf", tar.toString(), "-C", directory.toString()));
    }

    /** Returns the SHA-256 of a VM's disk or of a volume, as the release read it. */
    String sha256(String name) throws IOException {
        Properties hashes = new Properties();
        try (InputStream in = Files.newInputStream(DIRECTORY.resolve(release + ".properties"))) {
            hashes.load(in);
        }
        return hashes.getProperty(name);
    }

    @Override
    public String toString() {
        return release;
    }
}
