package dev.stardust.chunk.volume;

import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;

/** The data area of a delta file, addressed by disk offset. Only reads may run concurrently with other calls. */
interface DeltaData {
    void read(long offset, long address, int length) throws IOException;

    void write(long offset, long address, int length) throws IOException;

    /** Zeroes a range, and frees its whole blocks. */
    void zero(long offset, long length) throws IOException;

    /** A data area without encryption, which starts at file position {@code start}. */
    record Plain(NativeFile file, long start) implements DeltaData {
        @Override
        public void read(long offset, long address, int length) throws IOException {
            file.read(start + offset, address, length);
        }

        @Override
        public void write(long offset, long address, int length) throws IOException {
            file.write(start + offset, address, length);
        }

        @Override
        public void zero(long offset, long length) throws IOException {
            file.punchHole(start + offset, length);
        }
    }
}
