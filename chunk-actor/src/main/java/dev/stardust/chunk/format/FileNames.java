package dev.stardust.chunk.format;

import java.io.ByteArrayOutputStream;
import java.net.URLDecoder;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharsetDecoder;
import java.nio.charset.CoderResult;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;

/**
 * Converts between Linux file names, which are arbitrary bytes, and strings. Bytes 80 to ff that are not valid UTF-8
 * become the lone surrogates U+DC80 to U+DCFF, so that distinct names stay distinct and convert back exactly.
 */
final class FileNames {
    private static final char ESCAPE = '\udc00';
    private static final char FIRST = '\udc80';
    private static final char LAST = '\udcff';
    private static final int ASCII_END = 0x80;

    private FileNames() {}

    static String of(byte[] bytes) {
        CharsetDecoder utf8 = StandardCharsets.UTF_8.newDecoder();
        ByteBuffer in = ByteBuffer.wrap(bytes);
        CharBuffer out = CharBuffer.allocate(bytes.length);
        for (CoderResult result = utf8.decode(in, out, true);
                result.isMalformed();
                result = utf8.decode(in, out, true)) {
            for (int i = 0; i < result.length(); i++) {
                out.put((char) (ESCAPE | (in.get() & 0xff)));
            }
        }
        return out.flip().toString();
    }

    /** Returns the absolute path without a final slash. Only a path's URI preserves bytes that are not valid text. */
    static String of(Path path) {
        String encoded = path.toUri().getRawPath().replaceFirst("/$", "").replace("+", "%2B");
        return ofLatin1(URLDecoder.decode(encoded, StandardCharsets.ISO_8859_1));
    }

    /** Decodes a name that the tar library read as ISO 8859-1. The library still reads pax headers as UTF-8. */
    static String ofLatin1(String text) {
        if (text.chars().allMatch(c -> c < ASCII_END) || text.chars().anyMatch(c -> c > 0xff)) {
            return text;
        }
        return of(text.getBytes(StandardCharsets.ISO_8859_1));
    }

    /** Returns whether the name contains bytes that are not valid UTF-8. */
    static boolean isRaw(String name) {
        return name.chars().anyMatch(FileNames::isEscaped);
    }

    static byte[] bytes(String name) {
        if (!isRaw(name)) {
            return name.getBytes(StandardCharsets.UTF_8);
        }
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        int done = 0;
        for (int i = 0; i < name.length(); i++) {
            // The second half of a pair is a character, not an escape.
            if (isEscaped(name.charAt(i)) && (i == 0 || !Character.isHighSurrogate(name.charAt(i - 1)))) {
                bytes.writeBytes(name.substring(done, i).getBytes(StandardCharsets.UTF_8));
                bytes.write(name.charAt(i));
                done = i + 1;
            }
        }
        bytes.writeBytes(name.substring(done).getBytes(StandardCharsets.UTF_8));
        return bytes.toByteArray();
    }

    private static boolean isEscaped(int c) {
        return c >= FIRST && c <= LAST;
    }
}
