package dev.stardust.vm.machine;

import dev.stardust.vm.platform.Leftovers;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Manages the symbolic links from a spare guest's former directory to the directory of the VM that took it over. The
 * worker still uses the old path. Thread-safe; methods block.
 */
public final class SpareLinks {
    private final Path vms;

    /** Keyed by VM name. */
    private final Map<String, Path> links = new ConcurrentHashMap<>();

    public SpareLinks(Path vms) {
        this.vms = vms;
    }

    /** Whether a VM directory is that of a spare guest, or its former path. */
    public static boolean isSpare(Path directory) {
        return directory.getFileName().toString().startsWith(SpareGuests.PREFIX);
    }

    /** Links a spare guest's former path to a VM's directory. */
    void add(String spare, String vm) throws IOException {
        links.put(vm, Files.createSymbolicLink(vms.resolve(spare), Path.of(vm)));
    }

    /** Removes the link to a VM's directory, if there is one. */
    public void remove(String vm) throws IOException {
        Path link = links.remove(vm);
        if (link != null) {
            Files.deleteIfExists(link);
        }
    }

    /** Loads the links that an earlier node process created, and deletes the dangling ones. */
    public void load() throws IOException {
        try (DirectoryStream<Path> all =
                Files.newDirectoryStream(Files.createDirectories(vms), SpareGuests.PREFIX + "*")) {
            for (Path link : all) {
                if (Files.isSymbolicLink(link) && Files.exists(link)) {
                    links.put(Files.readSymbolicLink(link).toString(), link);
                } else if (Files.isSymbolicLink(link)) {
                    new Leftovers(vms.getParent()).delete(link, Files::deleteIfExists);
                }
            }
        }
    }
}
