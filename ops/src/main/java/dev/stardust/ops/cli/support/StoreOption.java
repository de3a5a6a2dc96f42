package dev.stardust.ops.cli.support;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.CommandLine.Option;

/** Options that select a local chunk store: a directory that the CLI opens directly, without a node. */
public final class StoreOption {
    @Option(
            names = "--store",
            paramLabel = "DIR",
            description = "Use the local chunk store in this directory, creating it if needed. No node is needed"
                    + " (default: $STARDUST_STORE).")
    private Path directory;

    @Option(
            names = "--zstd-level",
            paramLabel = "N",
            description = "With --store, set the zstd compression level for new data, from 1 (fastest) to 19"
                    + " (smallest) (default: $STARDUST_ZSTD_LEVEL, else " + ChunkCodec.DEFAULT_LEVEL + ").")
    private Integer zstdLevel;

    public boolean isGiven() {
        return directory() != null;
    }

    private Path directory() {
        String named = CliContext.current().variable("STARDUST_STORE");
        return directory != null || named == null
                ? directory
                : CliContext.current().path(named);
    }

    private int zstdLevel() {
        if (zstdLevel != null) {
            return zstdLevel;
        }
        String named = CliContext.current().variable("STARDUST_ZSTD_LEVEL");
        try {
            return named == null ? ChunkCodec.DEFAULT_LEVEL : Integer.parseInt(named);
        } catch (NumberFormatException e) {
            throw new CliException(
                    CliException.USAGE, "STARDUST_ZSTD_LEVEL must be a number from 1 to 19, not '" + named + "'");
        }
    }

    /** Opens the store, creating it if needed. The caller closes it. */
    public LocalStore open() throws IOException {
        if (!isGiven()) {
            throw new CliException(
                    CliException.USAGE,
                    "this command works only on a local chunk store: specify its directory with --store");
        }
        try {
            return LocalStore.open(directory(), zstdLevel());
        } catch (IllegalArgumentException e) {
            throw new CliException(CliException.USAGE, "--zstd-level: " + e.getMessage());
        }
    }

    /** Opens a store that must already exist. The caller closes it. */
    public static LocalStore openExisting(Path directory) throws IOException {
        if (!Files.isDirectory(directory.resolve("chunks"))) {
            throw new CliException(
                    CliException.NOT_FOUND, "there is no chunk store in " + directory + ": check the path");
        }
        return LocalStore.open(directory);
    }
}
