package dev.stardust.ops.api.input;

import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** A temporary directory for an import or export. Closing it deletes the directory and its contents. */
public record TempDirectory(Path path) implements AutoCloseable {
    public static TempDirectory create(Settings settings) throws IOException {
        return new TempDirectory(
                Files.createTempDirectory(Files.createDirectories(DataLayout.temporary(settings.data())), "import-"));
    }

    @Override
    public void close() throws IOException {
        FileTree.delete(path);
    }
}
