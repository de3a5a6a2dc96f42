package dev.stardust.cluster.text;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.Reader;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import org.yaml.snakeyaml.reader.UnicodeReader;

/** Decodes the text files that users provide. They are in UTF-8, or in UTF-16 with a byte order mark. */
public final class EncodedText {
    private EncodedText() {}

    /** Returns the file's text without its byte order mark. */
    public static String read(Path file) throws IOException {
        return decode(file.toString(), Files.readAllBytes(file));
    }

    /** Returns the text without its byte order mark. An error refers to the source as {@code name}. */
    public static String decode(String name, byte[] bytes) throws TextEncodingException {
        StringWriter decoded = new StringWriter();
        try (Reader reader = new UnicodeReader(new ByteArrayInputStream(bytes))) {
            reader.transferTo(decoded);
        } catch (IOException e) {
            throw new TextEncodingException(name, "it has invalid byte sequences");
        }
        String text = decoded.toString();
        if (text.indexOf(0) >= 0) {
            throw new TextEncodingException(name, "it has zero bytes, like UTF-16 without a byte order mark");
        }
        return text;
    }
}
