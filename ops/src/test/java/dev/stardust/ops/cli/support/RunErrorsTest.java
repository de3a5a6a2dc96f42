package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.compose.EncodedText;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class RunErrorsTest {
    @Test
    void errorsNameOptionsInsteadOfFields() {
        assertEquals(
                "--memory: too much\n--net or --publish: taken\n--label: x\nVM a: is there\nnothing here",
                RunErrors.typed(
                        "memory: too much\nnetworks[0].ports: taken\nlabels.a: x\nVM a: is there\nnothing here"));
    }

    @Test
    void decodesUtf8AndUtf16() {
        String text = "name: \u00fc\n";
        for (byte[] saved : new byte[][] {
            text.getBytes(StandardCharsets.UTF_8),
            ("\uFEFF" + text).getBytes(StandardCharsets.UTF_8),
            ("\uFEFF" + text).getBytes(StandardCharsets.UTF_16LE),
            text.getBytes(StandardCharsets.UTF_16LE),
            text.getBytes(StandardCharsets.UTF_16)
        }) {
            assertEquals(text, EncodedText.decode(Path.of("f"), saved));
        }
        assertEquals("", EncodedText.decode(Path.of("f"), new byte[0]));
        ClusterException latin = assertThrows(
                ClusterException.class,
                () -> EncodedText.decode(Path.of("f"), text.getBytes(StandardCharsets.ISO_8859_1)));
        assertTrue(latin.getMessage().contains("save it as UTF-8"), latin.getMessage());
    }
}
