package dev.stardust.vm.snapshot.sleep;

import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.worker.protocol.MoveOps;
import dev.stardust.vm.worker.protocol.SleepFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The files of a sleeping VM, in a directory that no worker can reach. The image is valid while it has its entry: the
 * guest has then not run since it was saved, and its disks are unchanged. A directory without an entry marks an
 * interrupted sleep or wake.
 */
public record SleepImage(Path directory) {
    private static final String KIND = "sleep";
    private static final int VERSION = 1;

    /** The VM and the placement that the files belong to. */
    record Entry(String id, long epoch) {}

    public static SleepImage of(Path data, String vm) {
        return new SleepImage(DataLayout.records(data).resolve(vm).resolve("sleep"));
    }

    /** Returns the VMs that have a valid image. */
    public static Set<String> sleeping(Path data) throws IOException {
        try (Stream<Path> records = Files.list(Files.createDirectories(DataLayout.records(data)))) {
            return records.map(record -> record.getFileName().toString())
                    .filter(vm -> of(data, vm).isValid())
                    .collect(Collectors.toSet());
        }
    }

    private Path entry() {
        return directory.resolve("sleep.json");
    }

    private Path saved() {
        return directory.resolve("saved");
    }

    /** Returns the file with the plain RAM, which an encrypted image does not have. */
    Path memory() {
        return saved().resolve(MoveOps.MEMORY);
    }

    public boolean exists() {
        return Files.exists(directory);
    }

    public boolean isValid() {
        return Files.exists(entry());
    }

    void begin() throws IOException {
        delete();
        DurableDirectory.create(directory);
    }

    /** Takes the directory that a worker has written, and makes the image durable and valid. */
    void commit(Path written, Entry owner) throws IOException {
        Files.move(written, saved(), StandardCopyOption.ATOMIC_MOVE);
        for (Path file : files()) {
            try (NativeFile content = NativeFile.openWrite(file)) {
                content.sync();
            }
        }
        NativeFile.syncDirectory(saved());
        SealedJson.write(entry(), KIND, VERSION, owner);
    }

    private List<Path> files() throws IOException {
        try (Stream<Path> listed = Files.list(saved())) {
            List<Path> files = listed.toList();
            if (Files.isSymbolicLink(saved())
                    || !files.stream().allMatch(file -> Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS))) {
                throw new IOException(saved() + " may contain only regular files");
            }
            return files;
        }
    }

    void requireOf(Entry owner) throws IOException {
        if (!isValid() || !SealedJson.read(entry(), KIND, VERSION, Entry.class).equals(owner)) {
            throw new IOException("its saved memory no longer matches its disks");
        }
    }

    /** Gives the files to a worker. */
    void linkInto(Path target) throws IOException {
        Files.createDirectory(target);
        for (Path file : files()) {
            Files.createLink(target.resolve(file.getFileName()), file);
        }
    }

    /** Must be called before the guest runs again, and before anything else writes to its disks. */
    void invalidate() throws IOException {
        if (Files.deleteIfExists(entry())) {
            NativeFile.syncDirectory(directory);
        }
    }

    void delete() throws IOException {
        invalidate();
        FileTree.delete(directory);
    }

    /** Encrypts an image from before its host was encrypted. */
    public void encrypt() throws IOException {
        SleepFile.encrypt(saved().resolve(MoveOps.STATE));
        SleepFile.encrypt(memory());
    }
}
