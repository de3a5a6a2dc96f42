package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.HexFormat;
import org.junit.jupiter.api.Test;

final class DhcpLeasesTest {
    private static final String LEASE = "0001025344000102";
    private static final String FREE = "00".repeat(8);

    private static String section(String version, String lease, String footerId) {
        return "0400000009" + "05736c697270" + "00000000" + version + "00" + "1234" + lease + FREE.repeat(15) + "7e"
                + footerId;
    }

    private static String cleared(String stream) {
        return HexFormat.of().formatHex(DhcpLeases.clear(HexFormat.of().parseHex(stream)));
    }

    @Test
    void clearsTheLeasesOfEveryUserNetworkAndNothingElse() {
        String leased = section("00000004", LEASE, "00000009");
        String free = section("00000004", FREE, "00000009");
        assertEquals(LEASE + free + LEASE + free, cleared(LEASE + leased + LEASE + leased));
    }

    @Test
    void leavesSectionsOfAnotherLayoutAlone() {
        for (String other : new String[] {
            section("00000005", LEASE, "00000009"),
            section("00000004", LEASE, "0000000a"),
            section("00000004", LEASE, "000000")
        }) {
            assertEquals(other, cleared(other));
        }
    }
}
