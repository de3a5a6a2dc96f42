package dev.stardust.vm.actor;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** The links by which the workers of spare guests go on finding the folders that VMs have taken over. For any thread; all blocks. */
final class SpareLinks {
    private final Path vms;

    /** By the names of the VMs. */
    private final Map<String, Path> links = new ConcurrentHashMap<>();

    SpareLinks(Path vms) {
        this.vms = vms;
    }

    /** Has the place of a spare guest's folder lead to a VM's. */
    void add(String spare, String vm) throws IOException {
        links.put(vm, Files.createSymbolicLink(vms.resolve(spare), Path.of(vm)));
    }

    /** Removes the link to a VM's folder, if there is one. */
    void remove(String vm) throws IOException {
        Path link = links.remove(vm);
        if (link != null) {
            Files.deleteIfExists(link);
        }
    }

    /** Finds those that an earlier node has made, and removes the ones to folders that are gone. */
    void takeStock() throws IOException {
        try (DirectoryStream<Path> all =
                Files.newDirectoryStream(Files.createDirectories(vms), SpareGuests.PREFIX + "*")) {
            for (Path link : all) {
                if (Files.isSymbolicLink(link) && Files.exists(link)) {
                    links.put(Files.readSymbolicLink(link).toString(), link);
                } else if (Files.isSymbolicLink(link)) {
                    Files.deleteIfExists(link);
                }
            }
        }
    }
}
