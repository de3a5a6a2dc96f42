package dev.stardust.ops.routes;

import dev.stardust.chunk.manifest.DiskData;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.RawFile;
import dev.stardust.ops.member.Member;
import dev.stardust.vm.catalog.StoredFile;
import java.io.IOException;
import java.nio.file.Path;

/**
 * Stores files as replicated chunks in the cluster. The chunks are durable on return, but nothing refers to them yet.
 */
final class ChunkedFileWriter {
    private final Member member;

    ChunkedFileWriter(Member member) {
        this.member = member;
    }

    ImportResult put(DiskData data, Progress progress) throws IOException {
        return new ImageImporter(member.chunks().tier()).importImage(data, true, progress);
    }

    StoredFile put(Path file, Progress progress) throws IOException {
        try (RawFile data = RawFile.ofFile(file)) {
            ImportResult result = put(data, progress);
            return new StoredFile(result.root().hex(), result.sizeBytes(), result.sha256());
        }
    }
}
