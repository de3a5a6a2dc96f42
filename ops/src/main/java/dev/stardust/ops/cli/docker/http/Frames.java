package dev.stardust.ops.cli.docker.http;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;

/** Docker's format for a command's output. Without a terminal, each piece has a header with its stream and length. */
public final class Frames {
    public static final int STDOUT = 1;
    public static final int STDERR = 2;

    private static final int HEADER_BYTES = 8;

    private Frames() {}

    public static String contentType(boolean terminal) {
        return terminal ? "application/vnd.docker.raw-stream" : "application/vnd.docker.multiplexed-stream";
    }

    /** Returns one stream of the output, which discards its bytes unless it is wanted. */
    public static OutputStream of(OutputStream out, int stream, boolean terminal, boolean wanted) {
        if (!wanted || terminal) {
            return wanted ? out : OutputStream.nullOutputStream();
        }
        return new OutputStream() {
            @Override
            public void write(int value) throws IOException {
                write(new byte[] {(byte) value});
            }

            @Override
            public void write(byte[] bytes, int from, int length) throws IOException {
                if (length > 0) {
                    out.write(ByteBuffer.allocate(HEADER_BYTES + length)
                            .putInt(stream << 24)
                            .putInt(length)
                            .put(bytes, from, length)
                            .array());
                }
            }
        };
    }
}
