package dev.stardust.chaos.soak;

import dev.stardust.chaos.External;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;

/**
 * Built checkouts of a repository's older commits. A build records absolute paths, so it runs in its final directory
 * under a lock, and a marker file shows that it has finished.
 */
record ReleaseCache(Path repository, Path directory) {
    private static final int GIT_S = 120;
    private static final int BUILD_S = 3_600;

    /** Returns the checkout of a commit, and builds it first if necessary. */
    Path get(String commit) throws IOException {
        Path checkout = Files.createDirectories(directory).resolve(commit);
        Path marker = checkout.resolve(".git/stardust-built");
        // The class archives are valid only for this JDK and this path.
        String environment = Runtime.version() + " " + checkout;
        try (FileChannel lock = FileChannel.open(
                directory.resolve(commit + ".lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
            lock.lock();
            if (!Files.exists(marker) || !Files.readString(marker).equals(environment)) {
                System.out.println("building " + commit + " in " + checkout);
                LocalCluster.deleteTree(checkout);
                External.run(GIT_S, List.of("git", "clone", "-q", repository.toString(), checkout.toString()));
                External.run(GIT_S, List.of("git", "-C", checkout.toString(), "checkout", "-q", commit));
                External.run(BUILD_S, List.of(checkout.resolve("stardust").toString(), "build"));
                Files.writeString(marker, environment);
            }
        }
        return checkout;
    }
}
