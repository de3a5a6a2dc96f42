package dev.stardust.vm.host.service;

import dev.stardust.chunk.volume.DiskDirectory;
import dev.stardust.chunk.volume.DiskExtension;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.vm.host.VmRecords;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.Roots;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/**
 * Finds the garbage collection roots on this host: the manifests that its VM disks and volumes currently use. The
 * cluster state knows only the manifests that they started from.
 */
public final class LocalRoots {
    private static final Pattern MAP =
            Pattern.compile("(.*\\.)?extents(\\.[0-9]+)?(" + Pattern.quote(DiskExtension.STAGED) + "[0-9]+)?");

    private LocalRoots() {}

    /** Adds the roots found in a data directory. Fails if one cannot be read. Blocks. */
    public static void addTo(Roots roots, Path data) throws IOException {
        VmRecords records = new VmRecords(DataLayout.records(data));
        for (String vm : records.names()) {
            records.find(vm).ifPresent(record -> roots.add(record.spec(), "VM " + vm));
        }
        for (Path map : maps(data)) {
            add(roots, map, data);
        }
    }

    /** Lists the extent maps of all VM disks and volumes. */
    public static List<Path> maps(Path data) throws IOException {
        List<Path> maps = new ArrayList<>();
        for (Path owners : List.of(DataLayout.vms(data), DataLayout.volumes(data))) {
            for (Path owner : list(owners)) {
                for (Path file : list(owner)) {
                    if (MAP.matcher(file.getFileName().toString()).matches()) {
                        maps.add(file);
                    }
                }
            }
        }
        return maps;
    }

    private static void add(Roots roots, Path map, Path data) throws IOException {
        try {
            roots.manifest(SharedMaps.rootOf(map).hex(), data.relativize(map).toString());
        } catch (NoSuchFileException e) {
            // The file was deleted after it was listed.
        }
    }

    private static List<Path> list(Path directory) throws IOException {
        try {
            return DiskDirectory.list(directory);
        } catch (NoSuchFileException | NotDirectoryException e) {
            return List.of();
        }
    }
}
