package dev.stardust.chaos.linux;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.build.BuildCache;
import dev.stardust.ops.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The images of {@code examples/shop}, in a registry on the loopback address of a test's first host. */
final class ShopImages {
    static final Path PROJECT = Cli.home().resolve("examples/shop");

    private ShopImages() {}

    /** Returns their directory, which is cached. */
    static Path build() throws IOException {
        Path script = PROJECT.resolve("build-images.sh");
        Path images = BuildCache.folder()
                .resolve("shop-" + Sha256.of(Files.readString(script)).substring(0, 8));
        External.run(1200, List.of(script.toString(), images.toString()));
        return images;
    }

    static void serve(Path images, NetworkHosts hosts, Operator user) throws IOException {
        Path log = user.nodes().folder().resolve("registry.log");
        hosts.serveOn(
                "node-1",
                "sh",
                "-c",
                "exec \"$0\" \"$1\" >\"$2\" 2>&1",
                PROJECT.resolve("serve-images.sh").toString(),
                images.toString(),
                log.toString());
        LocalCluster.await("the registry has the images", 600_000, () -> hosts.on("node-1", "cat " + log + " || true")
                .contains("serving the images"));
    }
}
