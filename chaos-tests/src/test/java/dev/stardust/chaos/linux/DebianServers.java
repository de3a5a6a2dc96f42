package dev.stardust.chaos.linux;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.tools.build.BuildCache;
import dev.stardust.vm.platform.FileTree;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The container image with Debian's WordPress, PHP, MariaDB and Caddy. */
final class DebianServers {
    private static final String SCRIPT = "src/test/systems/wordpress.sh";

    private DebianServers() {}

    /** Loads it as the image wordpress. */
    static void load(Cli cli, Path directory) throws Exception {
        Path cached = BuildCache.directory()
                .resolve("wordpress-"
                        + Sha256.of(Files.readString(Path.of(SCRIPT))).substring(0, 8));
        if (!Files.exists(cached.resolve("layer.tar"))) {
            FileTree.delete(cached);
            External.run(1800, List.of("bash", SCRIPT, cached.toString()));
        }
        Path archive = ContainerArchive.write(
                directory.resolve("wordpress.tar"),
                "{\"Env\": [\"PATH=/usr/bin\"]}",
                List.of(Files.readAllBytes(cached.resolve("layer.tar"))));
        cli.runLong("load", "-i", archive.toString()).ok();
    }
}
