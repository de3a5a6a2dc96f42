package dev.stardust.ops.cli;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.CommandLine.ITypeConverter;

/** Reads a text file in UTF-8 or UTF-16, with or without a byte order mark. */
final class TextFiles {
    private static final char MARK = '\uFEFF';

    private TextFiles() {}

    /** Leaves a relative path for {@link #read} to resolve, so that messages show it as the user typed it. */
    static final class AsTyped implements ITypeConverter<Path> {
        @Override
        public Path convert(String typed) {
            return Path.of(typed);
        }
    }

    /** Reads a file, or standard input for {@code -}. */
    static String read(Path file) {
        try {
            return decode(
                    file,
                    file.toString().equals("-")
                            ? CliContext.current().in().readAllBytes()
                            : Files.readAllBytes(CliContext.current().path(file.toString())));
        } catch (IOException e) {
            throw new CliException(CliException.NOT_FOUND, "cannot read " + file + ": check the path");
        }
    }

    static String decode(Path file, byte[] bytes) {
        Charset charset = charset(bytes);
        try {
            String text = charset.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
            return !text.isEmpty() && text.charAt(0) == MARK ? text.substring(1) : text;
        } catch (CharacterCodingException e) {
            throw new CliException(CliException.USAGE, file + " is not valid " + charset + " text: save it as UTF-8");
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
