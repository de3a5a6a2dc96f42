package dev.stardust.vm.machine;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.MoveOps;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;

/**
 * The files of a move between workers, which no worker can reach. While they include the device state, the guest has
 * not run since that state was saved, and a new machine may continue from it. The saved files are not synced, so they
 * are valid only until the host reboots.
 */
record MoveJournal(Path directory) {
    private static final String KIND = "worker-move";
    private static final int VERSION = 1;

    /** The machine, its old and its new worker, and the boot of the host. */
    record Entry(CreateMachine machine, String source, String target, String bootId) {}

    static MoveJournal of(Path data, String vm) {
        MoveJournal onDisk =
                new MoveJournal(DataLayout.records(data).resolve(vm).resolve("move"));
        // A move that started before the host was encrypted finishes where it is.
        return onDisk.exists() || !DataLayout.isEncrypted(data)
                ? onDisk
                : new MoveJournal(DataLayout.records(DataLayout.ram(data)).resolve(vm));
    }

    private Path file() {
        return directory.resolve("move.json");
    }

    private Path saved() {
        return directory.resolve("saved");
    }

    boolean exists() {
        return Files.exists(file());
    }

    void write(CreateMachine machine, String source, String target) throws IOException {
        Files.createDirectories(directory);
        SealedJson.write(file(), KIND, VERSION, new Entry(machine, source, target, HostFacts.HERE.bootId()));
    }

    Entry read() throws IOException {
        return SealedJson.read(file(), KIND, VERSION, Entry.class);
    }

    /** Takes the directory that the old worker has written. */
    void commit(Path written) throws IOException {
        Files.move(written, saved(), StandardCopyOption.ATOMIC_MOVE);
        if (!isCommitted()) {
            throw new IOException("the worker has not saved the device state");
        }
    }

    boolean isCommitted() {
        return Files.isDirectory(saved(), LinkOption.NOFOLLOW_LINKS)
                && Files.exists(saved().resolve(MoveOps.STATE), LinkOption.NOFOLLOW_LINKS);
    }

    /** Gives the saved files to the new worker. */
    void linkInto(Path target) throws IOException {
        Files.createDirectory(target);
        try (DirectoryStream<Path> files = Files.newDirectoryStream(saved())) {
            for (Path file : files) {
                if (Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
                    Files.createLink(target.resolve(file.getFileName()), file);
                }
            }
        }
    }

    /** Must be called before the guest runs again. */
    void invalidate() throws IOException {
        if (isCommitted()) {
            Files.delete(saved().resolve(MoveOps.STATE));
        }
    }

    void delete() throws IOException {
        invalidate();
        FileTree.delete(directory);
    }
}
