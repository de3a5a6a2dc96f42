package dev.stardust.chaos.bench.density;

import dev.stardust.chaos.External;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.report.Report;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Times the import of one new layer, alone and on top of local images of two sizes. */
final class ImportPart {
    private static final int LAYER_MIB = 20;
    private static final int FILLER_MIB = 600;
    private static final String ALONE = "the layer alone";

    private final DensityNode node;
    private final Timings took = new Timings();
    private int seed;

    private ImportPart(DensityNode node) {
        this.node = node;
    }

    static void measure(DensityNode node, int rounds, Report report) throws IOException {
        report.add("## Import of an image with one new layer of " + LAYER_MIB + " MiB");
        node.importDebian();
        Path debian = DensityImages.debian();
        Path filler = DensityImages.randomLayer(node.file("filler.tar"), 0, FILLER_MIB);
        long debianMib = Files.size(debian) >> 20;
        ImportPart part = new ImportPart(node);
        // The warm-up round imports the filler.
        for (int round = 0; round <= rounds; round++) {
            part.addLayer(ALONE);
            part.addLayer("on a local image of " + debianMib + " MiB", debian);
            part.addLayer("on a local image of " + (debianMib + FILLER_MIB) + " MiB", debian, filler);
        }
        report.add(part.took.comparedWith(ALONE));
    }

    private void addLayer(String label, Path... below) throws IOException {
        List<Path> layers = new ArrayList<>(List.of(below));
        layers.add(DensityImages.randomLayer(node.file("layer.tar"), ++seed, LAYER_MIB));
        Path archive = DensityImages.archive(node.file("image.tar"), layers);
        // Otherwise the import's own syncs would wait for this file.
        External.run(DensityNode.TIMEOUT_S, List.of("sync", archive.toString()));
        took.time(label, () -> node.run("image", "import", "--name", "image-" + seed, archive.toString()));
    }
}
