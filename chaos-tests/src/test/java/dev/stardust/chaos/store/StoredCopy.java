package dev.stardust.chaos.store;

import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.zip.CRC32C;

/**
 * An intact copy of a chunk of an incompressible image. It is found in a host's segment files, without the node's help.
 *
 * @param offset the position of its record in the segment
 */
record StoredCopy(String host, File segment, int offset, int length) {
    private static final int MAGIC = 0x4B4E4843;
    private static final int HEADER_BYTES = 56;
    private static final int ALIGNMENT = 8;

    /** Returns the copies of each chunk, by the chunk's position in the image. */
    static NavigableMap<Integer, List<StoredCopy>> of(byte[] image, List<Member> hosts) {
        String content = new String(image, StandardCharsets.ISO_8859_1);
        NavigableMap<Integer, List<StoredCopy>> copies = new TreeMap<>();
        for (Member host : hosts) {
            for (File segment :
                    host.data().resolve("segments").toFile().listFiles((in, name) -> name.endsWith(".seg"))) {
                ByteBuffer bytes = ByteBuffer.wrap(read(segment)).order(ByteOrder.LITTLE_ENDIAN);
                for (int at = 0; at + HEADER_BYTES < bytes.limit(); at += ALIGNMENT) {
                    if (isIntactRecord(bytes, at)) {
                        int length = bytes.getInt(at + 8);
                        int position = content.indexOf(
                                new String(bytes.array(), at + HEADER_BYTES, length, StandardCharsets.ISO_8859_1));
                        if (position >= 0) {
                            copies.computeIfAbsent(position, first -> new ArrayList<>())
                                    .add(new StoredCopy(host.name(), segment, at, length));
                        }
                    }
                }
            }
        }
        return copies;
    }

    private static byte[] read(File segment) {
        try {
            return Files.readAllBytes(segment.toPath());
        } catch (NoSuchFileException removed) {
            return new byte[0];
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static boolean isIntactRecord(ByteBuffer bytes, int at) {
        return bytes.getInt(at) == MAGIC
                && bytes.getInt(at + 48) == crc(bytes, at, 48)
                && at + HEADER_BYTES + bytes.getInt(at + 8) <= bytes.limit()
                && bytes.getInt(at + 12) == crc(bytes, at + HEADER_BYTES, bytes.getInt(at + 8));
    }

    private static int crc(ByteBuffer bytes, int from, int length) {
        CRC32C crc = new CRC32C();
        crc.update(bytes.slice(from, length));
        return (int) crc.getValue();
    }

    void flipPayloadBit() throws IOException {
        flipBit(offset + HEADER_BYTES + length / 2);
    }

    /** Flips a bit of the chunk's id. */
    void flipHeaderBit() throws IOException {
        flipBit(offset + 20);
    }

    private void flipBit(int at) throws IOException {
        try (RandomAccessFile file = new RandomAccessFile(segment, "rw")) {
            file.seek(at);
            int value = file.read();
            file.seek(at);
            file.write(value ^ 1);
        }
    }
}
