package dev.stardust.cluster.stream;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.net.InetAddress;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DatagramSizeTest {
    /** Ethernet, WireGuard, the IPv6 minimum, jumbo frames. */
    @ParameterizedTest
    @CsvSource({"1500, 1440", "1420, 1344", "1280, 1216", "9000, 8928", "0, 512"})
    void aDatagramFitsWithItsHeaders(int mtu, int payload) {
        assertEquals(payload, DatagramSize.payload(mtu));
    }

    @Test
    void onlyLoopbackUsesLargeDatagrams() throws IOException {
        assertEquals(8192, DatagramSize.of(InetAddress.getLoopbackAddress(), 1500));
        assertEquals(1440, DatagramSize.of(InetAddress.getByName("192.0.2.1"), 1500));
    }
}
