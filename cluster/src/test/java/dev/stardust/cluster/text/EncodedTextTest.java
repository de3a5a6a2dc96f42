package dev.stardust.cluster.text;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class EncodedTextTest {
    private static final String TEXT = "name: \u00fc\n";

    @ParameterizedTest
    @ValueSource(strings = {"", "a", TEXT})
    void readsUtf8WithoutAByteOrderMark(String text) throws IOException {
        assertEquals(text, EncodedText.decode("f", text.getBytes(StandardCharsets.UTF_8)));
    }

    @ParameterizedTest
    @ValueSource(strings = {"UTF-8", "UTF-16LE", "UTF-16BE"})
    void followsAndRemovesAByteOrderMark(String charset) throws IOException {
        assertEquals(TEXT, EncodedText.decode("f", ("\uFEFF" + TEXT).getBytes(charset)));
        assertEquals("", EncodedText.decode("f", "\uFEFF".getBytes(charset)));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "UTF-16LE | name | it has zero bytes, like UTF-16 without a byte order mark",
                "UTF-16BE | name | it has zero bytes, like UTF-16 without a byte order mark",
                "UTF-32LE | \uFEFFname | it has zero bytes, like UTF-16 without a byte order mark",
                "UTF-16LE | n\u00fc | it has invalid byte sequences",
                "ISO-8859-1 | n\u00fc | it has invalid byte sequences"
            })
    void rejectsOtherEncodings(String charset, String text, String cause) throws IOException {
        byte[] bytes = text.getBytes(charset);
        assertEquals(
                "web.yaml is not UTF-8 text (" + cause + "): save it as UTF-8",
                assertThrows(TextEncodingException.class, () -> EncodedText.decode("web.yaml", bytes))
                        .getMessage());
    }

    @Test
    void rejectsTruncatedUtf16() {
        byte[] bytes = {(byte) 0xff, (byte) 0xfe, 'a', 0, 'b'};
        assertThrows(TextEncodingException.class, () -> EncodedText.decode("f", bytes));
    }
}
