package dev.stardust.ops.workload.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.DiskFile;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.api.input.UploadStore;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.boot.DiskContents;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VolumeEntry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Creates a volume from a disk image, a directory or a tar file. */
public record VolumeImporter(
        Settings settings,
        UploadStore uploads,
        Supplier<StateCache> stateCache,
        Supplier<ChunkNode> chunkNode,
        Supplier<FileExecutor> io,
        VolumeContents contents) {
    public CompletionStage<Volume> importFile(String name, Volumes.FromFile request, Job job) {
        job.allowCancel();
        Path file = Names.readable(settings, request.path());
        int wantedMib = request.size() == null ? 0 : VolumeRules.sizeMib(request.size());
        return stateCache.get().current().thenCompose(state -> {
            String host = contents.hostForNew(state, List.of(name), request.host());
            return io.get()
                    .submit(() -> store(file, host, wantedMib, Boolean.TRUE.equals(request.exactRoot()), job))
                    .thenCompose(volume -> contents.create(state, name, volume));
        });
    }

    private VolumeEntry store(Path file, String host, int wantedMib, boolean exactRoot, Job job) throws IOException {
        VolumeEntry volume;
        try (DiskFile disk = DiskFile.open(file, DataLayout.temporary(settings.data()))) {
            if (!DiskContents.isExt(disk.path())) {
                throw new IOException("cannot import " + file.getFileName()
                        + " as a volume: it is not an ext4 filesystem that fills its disk. Use such a disk image, a"
                        + " directory or a tar file");
            }
            if (DiskContents.isCutShort(disk.path())) {
                throw new IOException(file.getFileName()
                        + " is truncated (it is shorter than its filesystem): copy or export it again");
            }
            long neededMib = Math.max(
                    VolumeMount.LEAST_SIZE_MIB,
                    (disk.expectedBytes() + VolumeContents.BYTES_PER_MIB - 1) / VolumeContents.BYTES_PER_MIB);
            int mostMib = wantedMib == 0 ? VolumeMount.MOST_SIZE_MIB : wantedMib;
            if (neededMib > mostMib) {
                throw new IOException("cannot import " + file.getFileName() + ": it needs " + neededMib
                        + " MiB, but the volume is limited to " + mostMib + " MiB");
            }
            if (exactRoot && disk.isCreatedFromFiles()) {
                disk.copyRootOf(file);
            }
            ChunkId content = new ImageImporter(chunkNode.get().tier())
                    .importImage(disk, false, job::progressOrCancel)
                    .root();
            volume = new VolumeEntry(host, (int) Math.max(neededMib, wantedMib), content.hex())
                    .withMountable(disk.isCreatedFromFiles());
        }
        uploads.deleteIfUploaded(file);
        return volume;
    }
}
