package dev.stardust.vm.host.encryption;

import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.chunk.volume.DiskDirectory;
import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.vm.host.VmRecords;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.machine.PostCopyMemory;
import dev.stardust.vm.machine.WorkerMove;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.platform.Leftovers;
import dev.stardust.vm.snapshot.sleep.SleepImage;
import dev.stardust.vm.spec.driver.DaxWindow;
import dev.stardust.vm.state.SavedState;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Removes the plain text of an encrypted host from its data directory, except for chunks and disk layers. Methods block.
 */
public final class PlainFiles {
    private static final Logger LOG = LoggerFactory.getLogger(PlainFiles.class);

    private final Path data;

    public PlainFiles(Path data) {
        this.data = data;
    }

    /** Returns why the host cannot switch to encryption now. */
    public Optional<String> obstacle(List<RemoteMachine> machines) throws IOException {
        if (!Files.isDirectory(DataLayout.ram(data)) || !Files.isSymbolicLink(DataLayout.ram(data))) {
            return Optional.of("encryption needs Linux and a writable /dev/shm");
        }
        List<String> withoutRam = machines.stream()
                .filter(machine -> !Files.isDirectory(DataLayout.workerRam(machine.workerDirectory())))
                .map(RemoteMachine::name)
                .sorted()
                .toList();
        if (!withoutRam.isEmpty()) {
            return Optional.of(
                    "some VMs were started without a directory in /dev/shm: migrate them, or run 'stardust restart "
                            + String.join(" ", withoutRam) + "'");
        }
        if (machines.stream()
                .anyMatch(machine ->
                        PostCopyMemory.isIncomplete(DataLayout.vms(data).resolve(machine.name())))) {
            return Optional.of("a VM is still migrating here: try again when it has finished");
        }
        boolean lazyLayers = machines.stream()
                .map(machine -> DaxWindow.readerDirectory(DataLayout.vms(data).resolve(machine.name())))
                .anyMatch(reader -> Files.exists(LazyFile.wanted(reader)));
        for (Path marks : list(DataLayout.onDisk(data, DataLayout.layerFiles(data)), "*.here")) {
            if (lazyLayers && !LazyFile.isComplete(marks)) {
                return Optional.of(
                        "a VM is still loading its image layers: try again when it has finished, or stop it");
            }
        }
        long bytes = 0;
        for (Path file : memoriesInUse()) {
            if (Files.notExists(file.resolveSibling(memoryId(file) + ".mem"))) {
                return Optional.of("a VM is still loading its memory: try again when it has finished");
            }
            try (NativeFile memory = NativeFile.openRead(file)) {
                bytes += LazyFile.is(file) ? 0 : memory.dataBytes();
            }
        }
        long missing = FreeSpaceReserve.missing(DataLayout.ram(data), bytes);
        return missing <= 0
                ? Optional.empty()
                : Optional.of("/dev/shm needs " + ((missing >> 20) + 1)
                        + " MiB more free space: enlarge it with 'mount -o remount,size=SIZE /dev/shm'");
    }

    private Path basesOnDisk() {
        return DataLayout.onDisk(data, DataLayout.bases(data));
    }

    private List<Path> memoriesInUse() throws IOException {
        Set<String> used = new VmRecords(DataLayout.records(data))
                .all().values().stream()
                        .filter(record -> !record.state().rests() && record.state() != VmState.SLEEPING)
                        .flatMap(record -> SavedState.of(record.spec()).stream())
                        .map(SavedState::memory)
                        .collect(Collectors.toSet());
        return list(basesOnDisk(), "*").stream()
                .filter(file -> used.contains(memoryId(file)))
                .toList();
    }

    private static String memoryId(Path file) {
        return file.getFileName().toString().split("\\.", 2)[0];
    }

    /**
     * Encrypts, moves or deletes the files. Call it at each start, before any other use of the host's VMs.
     *
     * @param raft the Raft directory in use; those from before a recovery are deleted
     */
    public void remove(Path raft) throws IOException {
        if (!Files.isSymbolicLink(basesOnDisk())) {
            deleteLeftovers(raft);
            moveMemories();
        }
        for (Path directory : List.of(
                DataLayout.temporary(data),
                DataLayout.bootFiles(data),
                DataLayout.layerCache(data),
                DataLayout.layerFiles(data),
                DataLayout.copies(data),
                DataLayout.uploads(data),
                DataLayout.aeron(data))) {
            new Leftovers(data).delete(DataLayout.onDisk(data, directory), TemporaryDirectory::remove);
        }
        for (Path export : inEach(DataLayout.workers(DataLayout.ram(data)), "base-*")) {
            new Leftovers(data).delete(export); // The node stopped during a snapshot.
        }
        for (String vm : SleepImage.sleeping(data)) {
            SleepImage.of(data, vm).encrypt();
        }
        for (Path record : records()) {
            try {
                SealedJson.encrypt(record);
            } catch (IOException e) {
                LOG.error("cannot encrypt a VM record: {}", e.getMessage());
            }
        }
    }

    /** Returns a warning for each file that may be plain, but may also be the only copy of a key or a cluster state. */
    public List<String> warnings() throws IOException {
        List<Path> kept = list(data, "abandoned-raft*");
        kept.addAll(list(DataLayout.keys(data), "*.replaced-*"));
        kept.addAll(new Leftovers(data).list());
        return kept.stream()
                .sorted()
                .map(path ->
                        path + " is unused and may contain unprotected secrets: delete it, or move it off the host")
                .toList();
    }

    /** Returns the VM records that are not encrypted. */
    List<Path> records() throws IOException {
        List<Path> plain = new ArrayList<>();
        for (Path file : inEach(DataLayout.records(data), "{vm,change}.json")) {
            if (!SealedJson.isEncrypted(file)) {
                plain.add(file);
            }
        }
        return plain;
    }

    private void deleteLeftovers(Path raft) throws IOException {
        List<Path> leftovers = list(data, "{raft,raft-[0-9]*}");
        leftovers.remove(raft);
        leftovers.add(DataLayout.migrationCache(data));
        leftovers.add(DataLayout.keptDisks(data));
        leftovers.addAll(inEach(DataLayout.vms(data), "{base,left,woken.mem*,kernel,initrd,module-[0-9]*}"));
        leftovers.addAll(inEach(DataLayout.records(data), "{known-*,*.new}"));
        leftovers.addAll(inEach(DataLayout.workers(data), "{known,sleep}-*"));
        if (WorkerMove.interrupted(data).isEmpty()) {
            leftovers.addAll(inEach(DataLayout.workers(data), "move-*"));
            leftovers.addAll(inEach(DataLayout.records(data), "move"));
        }
        for (Path leftover : leftovers) {
            new Leftovers(data).delete(leftover);
        }
    }

    /** Leaves a link behind, because running workers open a VM's saved memory again under its old path. */
    private void moveMemories() throws IOException {
        Path target = Files.createDirectories(DataLayout.bases(data));
        List<String> files = memoriesInUse().stream().map(Path::toString).toList();
        if (!files.isEmpty()) {
            List<String> command = new ArrayList<>(List.of(
                    "cp", "--sparse=always", "--preserve=links", "--remove-destination", "-t", target.toString()));
            command.addAll(files);
            Tool.run("coreutils", "to move saved memory to /dev/shm", command);
        }
        FileTree.delete(basesOnDisk());
        Files.createSymbolicLink(basesOnDisk(), data.relativize(target));
    }

    /** Returns the matching entries of all subdirectories. */
    static List<Path> inEach(Path parent, String glob) throws IOException {
        List<Path> found = new ArrayList<>();
        for (Path directory : list(parent, "*")) {
            if (Files.isDirectory(directory, LinkOption.NOFOLLOW_LINKS)) {
                found.addAll(list(directory, glob));
            }
        }
        return found;
    }

    private static List<Path> list(Path directory, String glob) throws IOException {
        try {
            return new ArrayList<>(DiskDirectory.list(directory, glob));
        } catch (NoSuchFileException e) {
            return new ArrayList<>();
        }
    }
}
