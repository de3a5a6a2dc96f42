package dev.stardust.ops.tools.ssh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ForwardingFormatsTest {
    @ParameterizedTest
    @CsvSource({"8080:80, 8080, 80", "5432, 5432, 5432", ":80, 0, 80", "0:65535, 0, 65535"})
    void parsesPorts(String text, int local, int guest) {
        assertEquals(new PortForward(local, guest), PortForward.parse(text));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"", ":", "0", "80:", "80:0", "65536:80", "80:65536", "-1", "53/udp", "1:2:3", "99999999999"})
    void rejectsOtherPorts(String text) {
        String message = assertThrows(IllegalArgumentException.class, () -> PortForward.parse(text))
                .getMessage();
        assertTrue(message.startsWith("invalid port forward '" + text + "'"), message);
    }

    @Test
    void joinsRecordsUpToTheEmptyOne() throws IOException {
        assertEquals("abc", records("020000006162" + "0100000063" + "00000000" + "0100000064"));
    }

    @ParameterizedTest
    @CsvSource({
        "'', reset",
        "0100, reset",
        "0200000061, reset",
        "0100000061, reset",
        "01000100, 65537",
        "ffffffff, 4294967295"
    })
    void rejectsTruncatedAndOversizedRecords(String hex, String reason) {
        String message = assertThrows(IOException.class, () -> records(hex)).getMessage();
        assertTrue(message.contains(reason), message);
    }

    private static String records(String hex) throws IOException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        GuestStream.copyRecords(new ByteArrayInputStream(HexFormat.of().parseHex(hex)), out);
        return out.toString(StandardCharsets.US_ASCII);
    }
}
