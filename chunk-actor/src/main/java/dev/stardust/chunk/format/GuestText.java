package dev.stardust.chunk.format;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharsetDecoder;
import java.nio.charset.StandardCharsets;

/**
 * Carries an argument or a variable, which may be any bytes, to a guest as a string. A byte that is not part of valid
 * UTF-8 becomes one of the private-use characters U+10FE80 to U+10FEFF. The unpaired surrogates of {@link FileNames} cannot
 * serve here, because messages and the cluster state hold only valid Unicode.
 */
public final class GuestText {
    private static final int BASE = 0x10FE00;

    private GuestText() {}

    /** Decodes bytes, so that {@link #bytes} returns the same bytes. */
    public static String of(byte[] bytes) {
        CharsetDecoder decoder = StandardCharsets.UTF_8.newDecoder();
        ByteBuffer in = ByteBuffer.wrap(bytes);
        CharBuffer valid = CharBuffer.allocate(bytes.length);
        StringBuilder text = new StringBuilder();
        while (in.hasRemaining()) {
            boolean invalid = decoder.decode(in, valid.clear(), true).isError();
            for (int character : valid.flip().codePoints().toArray()) {
                if (isRawByte(character)) {
                    for (byte part : Character.toString(character).getBytes(StandardCharsets.UTF_8)) {
                        text.appendCodePoint(BASE + Byte.toUnsignedInt(part));
                    }
                } else {
                    text.appendCodePoint(character);
                }
            }
            if (invalid) {
                text.appendCodePoint(BASE + Byte.toUnsignedInt(in.get()));
            }
        }
        return text.toString();
    }

    /** Returns the bytes that the guest receives. */
    public static byte[] bytes(String text) {
        ByteArrayOutputStream out = new ByteArrayOutputStream(text.length());
        text.codePoints().forEachOrdered(character -> {
            if (character < 0x80 || isRawByte(character)) {
                out.write(character & 0xff);
            } else {
                out.writeBytes(Character.toString(character).getBytes(StandardCharsets.UTF_8));
            }
        });
        return out.toByteArray();
    }

    /** Returns whether the text stands for bytes that Java cannot pass to this host's kernel. */
    public static boolean hasRawBytes(String text) {
        return text.codePoints().anyMatch(GuestText::isRawByte);
    }

    private static boolean isRawByte(int character) {
        return character >= BASE + 0x80 && character <= BASE + 0xff;
    }
}
