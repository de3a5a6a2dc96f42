package dev.stardust.ops.workload.image;

import dev.stardust.chunk.manifest.DiskData;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.RawFile;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.vm.boot.KernelFile;
import dev.stardust.vm.boot.secure.SignedExecutable;
import dev.stardust.vm.state.StoredFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Stores files as replicated chunks in the cluster. The chunks are durable on return, but nothing refers to them yet.
 */
final class ChunkedFileWriter {
    private final ChunkNode chunkNode;

    ChunkedFileWriter(ChunkNode chunkNode) {
        this.chunkNode = chunkNode;
    }

    ImportResult put(DiskData data, Progress progress) throws IOException {
        return new ImageImporter(chunkNode.tier()).importImage(data, true, progress);
    }

    /** Stores a kernel with its signed original. */
    StoredFile putKernel(KernelFile kernel, Progress progress) throws IOException {
        StoredFile stored = put(kernel.file(), progress);
        boolean keep = kernel.original() != null && SignedExecutable.isSigned(Files.readAllBytes(kernel.original()));

        return keep ? stored.withSignedOriginal(put(kernel.original(), progress).manifest()) : stored;
    }

    StoredFile put(Path file, Progress progress) throws IOException {
        try (RawFile data = RawFile.ofFile(file)) {
            ImportResult result = put(data, progress);
            return new StoredFile(result.root().hex(), result.sizeBytes(), result.sha256());
        }
    }
}
