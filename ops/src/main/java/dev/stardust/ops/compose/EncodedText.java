package dev.stardust.ops.compose;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;

/** Decodes text in UTF-8 or UTF-16, with or without a byte order mark. */
public final class EncodedText {
    private static final char MARK = '\uFEFF';

    private EncodedText() {}

    /** Fails with USAGE for bytes that are not text. */
    public static String decode(Path file, byte[] bytes) {
        Charset charset = charset(bytes);
        try {
            String text = charset.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
            return !text.isEmpty() && text.charAt(0) == MARK ? text.substring(1) : text;
        } catch (CharacterCodingException e) {
            throw new ClusterException(ErrorCode.USAGE, file + " is not valid " + charset + " text: save it as UTF-8");
        }
    }

    /** Detects the encoding from the byte order mark. Without one, a zero in the first two bytes indicates UTF-16. */
    private static Charset charset(byte[] bytes) {
        if (bytes.length < 2) {
            return StandardCharsets.UTF_8;
        }
        int first = bytes[0] & 0xff;
        int second = bytes[1] & 0xff;
        if ((first == 0xff && second == 0xfe) || (first != 0 && second == 0)) {
            return StandardCharsets.UTF_16LE;
        }
        return (first == 0xfe && second == 0xff) || (first == 0 && second != 0)
                ? StandardCharsets.UTF_16BE
                : StandardCharsets.UTF_8;
    }
}
