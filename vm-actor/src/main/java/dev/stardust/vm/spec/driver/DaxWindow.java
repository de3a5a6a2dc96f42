package dev.stardust.vm.spec.driver;

import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;

/**
 * A machine's read-only view of its image layers, composed of host files.
 *
 * @param parts in ascending order; the gaps read as zeros
 * @param here the marker file that lists the loaded pieces, or null if the files are complete
 */
public record DaxWindow(long guestAddress, long sizeBytes, List<Part> parts, String here) {
    /** The device's name in reports. */
    public static final String DEVICE = "dax";

    /** The socket in the VM's directory at which the window accepts files, as in {@code src/memory/replace.h}. */
    public static final String SOCKET = "dax.sock";

    /** A whole file at an offset in the window. */
    public record Part(long offset, long sizeBytes, String file) {}

    public DaxWindow {
        parts = List.copyOf(parts);
    }

    /** Returns the directory in which a VM lists the pieces that it waits for. */
    public static Path readerDirectory(Path vm) {
        return vm.resolve("window");
    }

    /** Returns the end of the last part. The rest of the window does not show the disk. */
    public long layersEnd() {
        return parts.stream()
                .mapToLong(part -> part.offset + part.sizeBytes)
                .max()
                .orElse(0);
    }

    public boolean loadsLazily() {
        return here != null;
    }

    /** Returns the parts in the syntax of {@code src/memory/window.h}. */
    public String list() {
        return parts.stream()
                .map(part -> part.offset + " " + part.sizeBytes + " " + part.file + "\n")
                .collect(Collectors.joining());
    }
}
