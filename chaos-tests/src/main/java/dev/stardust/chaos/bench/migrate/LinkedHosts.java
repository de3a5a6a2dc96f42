package dev.stardust.chaos.bench.migrate;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.net.ShapedLink;
import dev.stardust.chaos.net.ShapedLink.Shape;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Two hosts on a shaped link, with a temporary directory. Closing this also closes everything added to its teardown. */
record LinkedHosts(ShapedLink link, Path directory, Teardown teardown) implements AutoCloseable {
    static LinkedHosts create(Shape shape) throws IOException {
        Teardown teardown = new Teardown();
        try {
            Path directory = Files.createTempDirectory("sdb-");
            teardown.add(() -> LocalCluster.deleteTree(directory));
            return new LinkedHosts(teardown.add(ShapedLink.create("sdb", "10.213.0.", shape)), directory, teardown);
        } catch (IOException | RuntimeException e) {
            teardown.close();
            throw e;
        }
    }

    @Override
    public void close() {
        teardown.close();
    }
}
