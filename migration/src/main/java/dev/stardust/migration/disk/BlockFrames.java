package dev.stardust.migration.disk;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.migration.page.CompressingSink;
import dev.stardust.migration.page.FrameSink;
import dev.stardust.migration.page.PageApplier;
import dev.stardust.migration.page.PageCompression;
import dev.stardust.migration.page.PageEncoder;
import dev.stardust.migration.page.PageRange;
import dev.stardust.migration.page.PageStreamTarget;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.migration.stream.StreamWriter;

/** Creates the two ends of a page stream that carries only blocks, and has no other frames. */
public final class BlockFrames {
    private BlockFrames() {}

    public static CompressingSink sink(StreamWriter link, SessionResources resources) {
        return resources.add(new CompressingSink(
                (frame, offset, length) -> link.send(length, (to, at) -> to.putBytes(at, frame, offset, length)),
                StreamWriter.FRAME_BYTES));
    }

    public static PageEncoder encoder(FrameSink sink, SessionResources resources) {
        return resources.add(new PageEncoder(
                noMemory(resources), null, Blake3::hashPages, PageCompression.LINES, StreamWriter.FRAME_BYTES, sink));
    }

    /** Creates the applier for a stream whose only disk has this many blocks. */
    public static PageApplier applier(long blocks, PageStreamTarget target, SessionResources resources) {
        return resources.add(new PageApplier(noMemory(resources), null, new long[] {blocks}, target));
    }

    private static PageRange noMemory(SessionResources resources) {
        return new PageRange(
                resources.add(MappedMemory.anonymous(MappedMemory.PAGE_SIZE)).address(), 1);
    }
}
