package dev.stardust.chaos.bench.store;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** A tool that stores and restores disk images, as compared by the store benchmark. */
interface StoreTool {
    /** The row label in the report. */
    String name();

    /** The programs that must be installed. */
    List<String> programs();

    /** Creates an empty repository in a new directory. Not measured. */
    void create(Path repository) throws IOException;

    /** Adds an image to the repository under its file name. */
    Timing ingest(Path repository, Path image) throws IOException;

    /** Restores an ingested image to {@code target}, whose directory is otherwise empty. */
    Timing restore(Path repository, Path image, Path target) throws IOException;

    /** Closes the repository, if the tool keeps it open. */
    default void close(Path repository) throws IOException {}
}
