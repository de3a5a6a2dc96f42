package dev.stardust.vm.worker.persistent;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.vm.worker.save.Commit;
import dev.stardust.vm.worker.save.MemoryOps;
import dev.stardust.vm.worker.save.RejectedSaveException;
import dev.stardust.vm.worker.save.SaveFormat;
import dev.stardust.vm.worker.save.SaveReader;
import dev.stardust.vm.worker.save.SaveWriter;
import dev.stardust.vm.worker.save.SavedPages;
import java.io.IOException;
import java.util.Optional;

/** Fills a VM's persistent memory before the guest's first instruction. */
final class MemoryLoader {
    private MemoryLoader() {}

    /**
     * Loads the memory and starts the saver. After a {@link RejectedSaveException}, no file has changed.
     *
     * @param boots false if the guest resumes saved RAM
     */
    static void load(MemorySaver saver, MemoryOps.Open request, boolean boots) throws IOException {
        MemoryBlock block = saver.block;
        block.discard(0, block.sizeBytes()); // A rejected file may have been loaded in part.
        block.deviceDirty().clear();
        if (request.source() == MemoryOps.Source.LOCAL) {
            loadOwn(saver, request);
            return;
        }
        try (NativeFile input = NativeFile.openRead(saver.directory.resolve(MemoryOps.INPUT));
                SavedPages pages = new SavedPages(block)) {
            if (request.source() == MemoryOps.Source.IMAGE) {
                loadImage(input, block);
                saver.regions.boot(request.state());
            } else {
                Commit commit =
                        read(input, request.copyKey(), request, pages, block).commit();
                if (boots) {
                    saver.regions.boot(commit);
                    Optional.ofNullable(request.state()).ifPresent(saver.regions::boot);
                } else {
                    saver.regions.resume(commit);
                }
            }
        }
        SaveFile file = SaveFile.create(saver.directory, saver.key, block);
        try {
            file.writePages();
        } catch (IOException e) {
            file.close();
            throw e;
        }
        saver.start(file, request.first());
    }

    private static void loadOwn(MemorySaver saver, MemoryOps.Open request) throws IOException {
        Resources opened = new Resources();
        SaveFile own;
        SaveReader.Save save;
        try {
            NativeFile file = opened.add(NativeFile.openWrite(saver.directory.resolve(SaveFormat.FILE)));
            SavedPages pages = opened.add(new SavedPages(saver.block));
            save = read(file, SaveFormat.fileKey(saver.key, file), request, pages, saver.block);
            own = new SaveFile(file, pages, SaveWriter.append(file, saver.key, save.length()));
        } catch (IOException e) {
            opened.closeAfter(e);
            throw e;
        }
        saver.regions.boot(save.commit());
        saver.start(own, Math.max(request.first(), save.commit().sequence() + 1));
    }

    private static SaveReader.Save read(
            NativeFile file, byte[] key, MemoryOps.Open request, SavedPages into, MemoryBlock block)
            throws IOException {
        try (SaveReader reader = new SaveReader(file, key)) {
            SaveReader.Save save = reader.last(request.minimum(), request.source() == MemoryOps.Source.COPY);
            if (save.commit().deviceBytes() > block.sizeBytes()) {
                throw new RejectedSaveException(
                        "the save is larger than the VM's persistent memory: deploy the VM with a 'max' of "
                                + (save.commit().deviceBytes() >> 20) + "MiB, and run 'stardust memory rollback'");
            }
            reader.load(save, into);
            return save;
        }
    }

    private static void loadImage(NativeFile image, MemoryBlock block) throws IOException {
        long size = Math.min(image.size(), block.sizeBytes());
        for (long at = image.nextData(0); at < size; ) {
            long end = Math.min(image.nextHole(at), size);
            image.read(at, block.address() + at, end - at);
            at = image.nextData(end);
        }
    }
}
