package dev.stardust.chaos.linux;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.tools.build.BuildCache;
import dev.stardust.vm.platform.FileTree;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Container images that scripts build from Debian's packages. */
final class DebianServers {
    private static final Path SCRIPTS = Path.of("src/test/systems");

    private DebianServers() {}

    /** Loads the image wordpress, with WordPress, PHP and MariaDB. */
    static void load(Cli cli, Path directory) throws Exception {
        load(cli, directory, "wordpress");
    }

    /** Loads the image that the script of that name builds. */
    static void load(Cli cli, Path directory, String name) throws Exception {
        Path script = SCRIPTS.resolve(name + ".sh");
        Path cached = BuildCache.directory()
                .resolve(name + "-"
                        + Sha256.of(Files.readString(script) + Files.readString(SCRIPTS.resolve("debian-root.sh")))
                                .substring(0, 8));
        if (!Files.exists(cached.resolve("layer.tar"))) {
            FileTree.delete(cached);
            External.run(1800, List.of("bash", script.toString(), cached.toString()));
        }
        Path archive = ContainerArchive.write(
                directory.resolve(name + ".tar"),
                "{\"Env\": [\"PATH=/usr/bin\"]}",
                List.of(Files.readAllBytes(cached.resolve("layer.tar"))));
        cli.runLong("load", "-i", archive.toString()).ok();
    }
}
