package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.ops.tools.build.BuildCache;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** The images of {@code examples/shop}, in a registry on a host's loopback address. */
public final class ShopImages {
    public static final Path PROJECT = Installation.home().toAbsolutePath().resolve("examples/shop");

    private ShopImages() {}

    /** Returns their directory, which is cached. */
    public static Path build() throws IOException {
        return runScript("shop-", List.of());
    }

    /** Returns a cached tar of Debian's packages and BusyBox, which is built like the shop's images. */
    public static Path rootFileSystem(List<String> packages) throws IOException {
        String name = String.join("+", packages);
        List<String> arguments =
                Stream.concat(Stream.of(name), packages.stream()).toList();
        return runScript("roots-", arguments).resolve(name + ".tar");
    }

    private static Path runScript(String prefix, List<String> arguments) throws IOException {
        Path script = PROJECT.resolve("build-images.sh");
        Path images = BuildCache.directory()
                .resolve(prefix + Sha256.of(Files.readString(script)).substring(0, 8));
        External.run(
                1200,
                Stream.concat(Stream.of(script.toString(), images.toString()), arguments.stream())
                        .toList());
        return images;
    }

    /** Starts a command on the host, and ends it later. */
    public interface Server {
        void start(String... command) throws IOException;
    }

    /** Waits until the registry has the images. Its log goes to {@code directory}. */
    public static void serve(Path images, Path directory, Server host) throws IOException {
        Path log = Files.createFile(directory.resolve("registry.log"));
        host.start(
                "sh",
                "-c",
                "exec \"$0\" \"$1\" >\"$2\" 2>&1",
                PROJECT.resolve("serve-images.sh").toString(),
                images.toString(),
                log.toString());
        LocalCluster.await("the registry has the images", 600_000, () -> {
            try {
                return Files.readString(log).contains("serving the images");
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }
}
