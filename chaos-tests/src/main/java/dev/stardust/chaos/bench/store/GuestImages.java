package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.External;
import dev.stardust.chaos.report.Report;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;

/** The images whose VMs {@link DensityPart} measures. */
@FunctionalInterface
interface GuestImages {
    /** Adds the images and their kernel to a node, and passes each image's name to {@code added} at once. */
    void addTo(GuestNode node, Path scratch, Consumer<String> added) throws IOException;

    /** Minimal Debian on ext4. */
    static GuestImages flat() {
        return (node, scratch, added) -> {
            node.cli("image build debian");
            added.accept("debian");
        };
    }

    /** The same files as a container image, whose layer the guests map from a file of the host. */
    static GuestImages layered() {
        return (node, scratch, added) -> {
            Path archive = scratch.resolve("debian.tar");
            node.cli("image build debian");
            node.cli("image save -o " + archive + " debian");
            node.cli("image rm debian");
            node.cli("image import --name layered " + archive);
            Files.delete(archive);
            added.accept("layered");
        };
    }

    /**
     * Debian images with one more package each. Each is a file system of its own, so they share no layer.
     *
     * @param cache keeps a minimal Debian and the downloaded packages for later runs
     */
    static GuestImages mixed(Path cache, int count) {
        int timeoutS = 900;
        return (node, scratch, added) -> {
            Path scripts = Report.home().resolve("benchmarks/bases");
            Path root = Files.createDirectories(cache).resolve("root");
            if (!Files.exists(root)) {
                External.run(timeoutS, List.of(scripts.resolve("root.sh").toString(), root.toString()));
            }
            node.cli("image build busybox"); // Imports the kernel.
            node.cli("image rm busybox");
            List<String> packages = Files.readAllLines(scripts.resolve("packages.txt"));
            for (int i = 0; i < Math.min(count, packages.size()); i++) {
                String name = "base-" + i;
                Path image = scratch.resolve(name);
                External.run(
                        timeoutS,
                        List.of(
                                scripts.resolve("base.sh").toString(),
                                root.toString(),
                                cache.resolve("debs").toString(),
                                packages.get(i),
                                "2500M",
                                image.toString()));
                node.cli("image import --boot --name " + name + " " + image);
                Files.delete(image);
                added.accept(name);
            }
        };
    }
}
