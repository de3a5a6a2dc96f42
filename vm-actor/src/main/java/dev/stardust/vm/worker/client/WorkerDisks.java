package dev.stardust.vm.worker.client;

import dev.stardust.chunk.volume.DiskDirectory;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Locates the disks and volumes that the node has given to one worker. */
final class WorkerDisks {
    private final Path worker;
    private final List<String> vms;
    private final boolean olderBuild;

    WorkerDisks(WorkerSlot slot) {
        worker = slot.handle.directory();
        vms = Stream.concat(slot.machines.keySet().stream(), slot.creating.stream())
                .toList();
        olderBuild = slot.strict && slot.found && slot.retired;
    }

    /** Returns the files that may be extent maps of the worker's disks. Blocks. */
    List<Path> extentMaps() throws IOException {
        Path data = worker.getParent().getParent();
        List<Path> directories = new ArrayList<>(WorkerAccess.volumesOf(worker));
        if (directories.isEmpty() && olderBuild) {
            // The oldest versions did not record the volumes of a worker.
            directories.addAll(list(DataLayout.volumes(data), "*"));
        }
        vms.forEach(vm -> directories.add(DataLayout.vms(data).resolve(vm)));
        List<Path> maps = new ArrayList<>();
        for (Path directory : directories) {
            maps.addAll(list(directory, "*extents*"));
        }
        return maps;
    }

    private static List<Path> list(Path directory, String glob) throws IOException {
        try {
            return DiskDirectory.list(directory, glob);
        } catch (NoSuchFileException | NotDirectoryException e) {
            return List.of(); // The VM or volume has just been removed.
        }
    }
}
