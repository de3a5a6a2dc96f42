package dev.stardust.hypervisor.boot;

import java.util.List;

/**
 * A file or directory in an {@link IsoImage}.
 *
 * @param name the Rock Ridge name, or else the ISO 9660 name without its version
 * @param kind the file type
 * @param extents the byte ranges of the content, in order; all lie within the image
 */
public record IsoFile(String name, Kind kind, List<Extent> extents) {
    /** The file type of an ISO directory record. */
    enum Kind {
        FILE,
        DIRECTORY,
        LINK
    }

    /**
     * A contiguous byte range of an ISO image.
     *
     * @param offset bytes from the start of the image
     */
    record Extent(long offset, long bytes) {}

    public IsoFile {
        extents = List.copyOf(extents);
    }

    /** Length in bytes. */
    public long sizeBytes() {
        return extents.stream().mapToLong(Extent::bytes).sum();
    }

    boolean isDirectory() {
        return kind == Kind.DIRECTORY;
    }
}
