package dev.stardust.chunk.store.file;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.FileKey;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.cluster.json.JsonMappers;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.zip.CRC32C;

/**
 * Reads and writes small checksummed JSON files. A header line holds the file's kind, version and checksum; see {@code
 * docs/formats.md}. Writes are atomic: write a temporary file, fsync it, rename it, fsync the directory.
 */
public final class SealedJson {
    private static final Pattern HEAD =
            Pattern.compile("([a-z-]{1,40}) ([0-9]{1,9}) crc32c=([0-9a-f]{8}) bytes=([0-9]{1,9})");

    private static final int ENCRYPTED_AT = 1 + FileKey.BYTES;

    private SealedJson() {}

    /** Preloads the classes that serialize values of this type, which takes 40 ms the first time. */
    public static void warmUp(Object value) {
        try {
            JsonMappers.LENIENT.readValue(JsonMappers.LENIENT.writeValueAsBytes(value), value.getClass());
        } catch (IOException e) {
            throw new IllegalArgumentException("cannot convert this value to JSON and back: " + value, e);
        }
    }

    /** Writes {@code value} to {@code file}; durable when it returns. */
    public static void write(Path file, String kind, int version, Object value) throws IOException {
        writeBody(file, kind, version, JsonMappers.LENIENT.writeValueAsBytes(value));
    }

    /**
     * Like {@link #write}, but encrypts the value if the {@link Keyring} has a key for the file. The body is then a zero
     * byte, a {@link FileKey} and the encrypted JSON.
     */
    public static void writeSecret(Path file, String kind, int version, Object value) throws IOException {
        byte[] body = JsonMappers.LENIENT.writeValueAsBytes(value);
        Optional<FileKey> key = FileKey.forNew(file);
        if (key.isPresent()) {
            ByteBuffer out = ByteBuffer.allocate(ENCRYPTED_AT + body.length + DataKey.OVERHEAD_BYTES);
            key.get().put(out, 1);
            key.get().resolve(file).encrypt(ByteBuffer.wrap(body), out.position(ENCRYPTED_AT));
            body = out.array();
        }
        writeBody(file, kind, version, body);
    }

    /** Returns whether a file of any kind holds an encrypted value. */
    public static boolean isEncrypted(Path file) throws IOException {
        return Files.readString(file, StandardCharsets.ISO_8859_1).contains("\n\0");
    }

    /** Rewrites a file of any kind with {@link #writeSecret}. */
    public static void encrypt(Path file) throws IOException {
        Matcher head = HEAD.matcher(Files.readString(file, StandardCharsets.ISO_8859_1));
        if (!head.lookingAt()) {
            throw new DamagedFileException(file + " is damaged: restore it from a backup or move it away");
        }
        int version = Integer.parseInt(head.group(2));
        writeSecret(file, head.group(1), version, read(file, head.group(1), version, JsonNode.class));
    }

    private static byte[] plain(Path file, byte[] body) throws IOException {
        int length = body.length - ENCRYPTED_AT - DataKey.OVERHEAD_BYTES;
        if (length < 0 || body[0] != 0) {
            return body;
        }
        ByteBuffer in = ByteBuffer.wrap(body);
        ByteBuffer out = ByteBuffer.allocate(length);
        if (!FileKey.get(in, 1).resolve(file).decrypt(in.position(ENCRYPTED_AT), out)) {
            throw new DamagedFileException(file + " was modified: restore it from a backup or move it away");
        }
        return out.array();
    }

    private static void writeBody(Path file, String kind, int version, byte[] body) throws IOException {
        String head =
                kind + " " + version + " crc32c=" + checksum(kind, version, body) + " bytes=" + body.length + "\n";
        try {
            AtomicWrite.to(file).viaSuffix(".new").durable().stream(out -> {
                out.write(head.getBytes(StandardCharsets.US_ASCII));
                out.write(body);
            });
        } catch (IOException e) {
            throw new IOException("cannot write " + file + ": " + e.getMessage(), e);
        }
    }

    /**
     * Reads a file that {@link #write} wrote.
     *
     * @throws DamagedFileException if the file is damaged, of another kind or of a newer version
     */
    public static <T> T read(Path file, String kind, int version, Class<T> type) throws IOException {
        byte[] all = Files.readAllBytes(file);
        int lineEnd = 0;
        while (lineEnd < all.length && all[lineEnd] != '\n') {
            lineEnd++;
        }
        Matcher head = HEAD.matcher(new String(all, 0, lineEnd, StandardCharsets.ISO_8859_1));
        if (!head.matches() || !head.group(1).equals(kind)) {
            throw new DamagedFileException(
                    file + " is not a " + kind + " file: restore it from a backup or move it away");
        }
        if (Integer.parseInt(head.group(2)) > version) {
            throw new DamagedFileException(file + " has version " + head.group(2)
                    + ", but this release supports only up to " + version + ": use a newer stardust");
        }
        int start = Math.min(lineEnd + 1, all.length);
        byte[] body = java.util.Arrays.copyOfRange(all, start, all.length);
        if (body.length != Integer.parseInt(head.group(4))
                || !checksum(kind, Integer.parseInt(head.group(2)), body).equals(head.group(3))) {
            throw new DamagedFileException(
                    file + " is damaged (its checksum is wrong): restore it from a backup or move it away");
        }
        try {
            return JsonMappers.LENIENT.readValue(plain(file, body), type);
        } catch (JsonProcessingException e) {
            throw new DamagedFileException(file + " is not a valid " + kind + " file: " + e.getOriginalMessage());
        }
    }

    /** Also covers the kind and version, so that a flipped bit in the header line is detected. */
    private static String checksum(String kind, int version, byte[] body) {
        CRC32C crc = new CRC32C();
        crc.update((kind + " " + version).getBytes(StandardCharsets.US_ASCII));
        crc.update(body);
        return HexFormat.of().toHexDigits((int) crc.getValue());
    }
}
