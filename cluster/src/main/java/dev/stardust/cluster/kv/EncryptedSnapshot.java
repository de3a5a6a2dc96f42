package dev.stardust.cluster.kv;

import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;

/**
 * The envelope of an encrypted snapshot: the magic {@code STDREGEN}, and then the plain file in frames. Each frame is
 * a u32 length and a message of the {@link StateCipher}.
 */
final class EncryptedSnapshot {
    private static final byte[] MAGIC = "STDREGEN".getBytes(StandardCharsets.US_ASCII);
    private static final int FRAME_BYTES = 1 << 16;

    private EncryptedSnapshot() {}

    static boolean is(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            return Arrays.equals(in.readNBytes(MAGIC.length), MAGIC);
        }
    }

    /** Returns an unbuffered stream that encrypts into a new file. */
    static OutputStream encrypting(OutputStream file, StateCipher cipher) throws IOException {
        DataOutputStream out = new DataOutputStream(file);
        out.write(MAGIC);
        return new OutputStream() {
            @Override
            public void write(int one) throws IOException {
                write(new byte[] {(byte) one});
            }

            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                for (int at = offset; at < offset + length; at += FRAME_BYTES) {
                    byte[] frame =
                            cipher.encrypt(Arrays.copyOfRange(bytes, at, Math.min(at + FRAME_BYTES, offset + length)));
                    out.writeInt(frame.length);
                    out.write(frame);
                }
            }
        };
    }

    static InputStream decrypting(InputStream file, StateCipher cipher) throws IOException {
        DataInputStream in = new DataInputStream(file);
        in.skipNBytes(MAGIC.length);
        return new InputStream() {
            private InputStream frame = nullInputStream();

            private InputStream frame() throws IOException {
                if (frame.available() == 0 && in.available() > 0) {
                    frame = new ByteArrayInputStream(cipher.decrypt(
                            in.readNBytes(BinaryFields.readCount(in, 2 * FRAME_BYTES, "bytes in a frame"))));
                }
                return frame;
            }

            @Override
            public int read() throws IOException {
                return frame().read();
            }

            @Override
            public int read(byte[] bytes, int offset, int length) throws IOException {
                return frame().read(bytes, offset, length);
            }
        };
    }
}
