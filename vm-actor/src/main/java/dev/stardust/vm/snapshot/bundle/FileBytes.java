package dev.stardust.vm.snapshot.bundle;

import dev.stardust.vm.platform.FileMark;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.Optional;

/** Reads a bundle from a local file. */
record FileBytes(Path path, FileChannel in) implements BundleBytes {
    private static final int PART_BYTES = 1 << 20;

    @Override
    public long size() throws IOException {
        return in.size();
    }

    @Override
    public Optional<String> version() throws IOException {
        return Optional.of(FileMark.of(path));
    }

    @Override
    public byte[] read(long at, int length) throws IOException {
        byte[] bytes = new byte[length];
        for (int done = 0; done < length; ) {
            int n = in.read(ByteBuffer.wrap(bytes, done, Math.min(PART_BYTES, length - done)), at + done);
            if (n < 0) {
                throw new EOFException(path + " was truncated while it was being read: copy the file again");
            }
            done += n;
        }
        return bytes;
    }

    @Override
    public String toString() {
        return path.toString();
    }

    @Override
    public void close() throws IOException {
        in.close();
    }
}
