package dev.stardust.vm.network;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.spec.network.NicSpec;
import dev.stardust.vm.spec.network.Subnet;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests only rules and decisions. No test may send a packet to a link-local address. */
class LinkLocalTest {
    private static final int ICMP = 1;
    private static final int TCP = 6;
    private static final int UDP = 17;

    @TempDir
    static Path directory;

    private static LinkLocal policy;

    @BeforeAll
    static void build() throws Exception {
        Path resolvConf = Files.writeString(
                directory.resolve("resolv.conf"),
                """
                nameserver 169.254.0.2 # the cloud's
                nameserver 192.0.2.1
                nameserver fe80::1%eth0
                nameserver 169.254.0.999
                # nameserver 169.254.0.3
                """);
        policy = LinkLocal.parse("169.254.7.0/24, 169.254.9.9")
                .withNameServers(resolvConf, resolvConf, directory.resolve("missing"));
        try (InputStream in = LinkLocalTest.class.getResourceAsStream("/dev/stardust/vm/worker/qemu/preload.so")) {
            Files.copy(in, directory.resolve("preload.so"));
        }
        Path source =
                Path.of(LinkLocalTest.class.getResource("/guests/link-local.c").toURI());
        new ProcessRunner().run("gcc", "-Isrc/network", "-o", directory + "/decide", source.toString());
    }

    @ParameterizedTest
    @CsvSource({
        "169.254.0.0, 80, false",
        "169.254.255.255, 80, false",
        "169.253.255.255, 80, true",
        "169.255.0.0, 80, true",
        "169.254.0.2, 53, true",
        "169.254.0.2, 80, false",
        "169.254.0.3, 53, false",
        "169.254.7.255, 80, true",
        "169.254.8.0, 80, false",
        "169.254.9.9, 443, true",
        "169.254.9.8, 443, false"
    })
    void passtContainersAndQemuDecideAlike(String address, int port, boolean admitted) {
        assertFrame(admitted, policy, frame(address, TCP, port, 5, 0));
        assertFrame(admitted, policy, frame(address, UDP, port, 6, 0));
        assertQemu(admitted, policy, address, port);
        assertQemu(admitted, policy, "::ffff:" + address, port);
    }

    @Test
    void nothingIsAllowedByDefaultAndEverythingOnRequest() {
        assertFrame(false, LinkLocal.BLOCKED, frame("169.254.0.2", UDP, 53, 5, 0));
        assertQemu(false, LinkLocal.BLOCKED, "169.254.0.2", 53);
        LinkLocal all = LinkLocal.parse("169.254.0.0/16");
        assertFrame(true, all, frame("169.254.200.1", ICMP, 0, 5, 0));
        assertQemu(true, all, "169.254.200.1", 80);
    }

    @Test
    void onlyARealPortMatchesANameServer() {
        assertFrame(false, policy, frame("169.254.0.2", ICMP, 53, 5, 0));
        assertFrame(false, policy, frame("169.254.0.2", UDP, 53, 5, 1));
        assertFrame(false, policy, Arrays.copyOf(frame("169.254.0.2", UDP, 53, 5, 0), 37));
        assertFrame(true, policy, new byte[14]);
    }

    @Test
    void natHasNoIpv6() {
        GuestNic nic = PasstNetwork.nic(directory, "web", 0, NicSpec.nat(), "02:00:00:00:00:01", null);
        assertTrue(PasstNetwork.command(nic, 1000).contains("--ipv4-only"));
        assertTrue(Nic.madeUp(0, null, 1500, List.of()).ofQemu(0).words().get(1).contains("ipv6=off"));
        assertQemu(false, policy, "fe80::7", 80);
    }

    @Test
    void bridgeRejectsAfterTheExceptions() {
        String rules = NatRules.install(
                "sdbr0",
                Subnet.parse("10.213.0.0/20"),
                policy,
                List.of(),
                new HostPorts(vm -> null),
                (nic, port) -> true);
        assertTrue(
                rules.contains(
                        """
                            ip daddr 169.254.7.0/24 accept
                            ip daddr 169.254.9.9/32 accept
                            ip daddr 169.254.0.2/32 meta l4proto { tcp, udp } th dport 53 accept
                            ip daddr 169.254.0.0/16 reject with icmp type admin-prohibited
                        """),
                rules);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"on", "10.0.0.1", "169.254.0.0/15", "0.0.0.0/0", "169.254.1.1/24", "fe80::1", "169.254.1.1:80"})
    void optionTakesOnlyLinkLocalRanges(String text) {
        assertThrows(IllegalArgumentException.class, () -> LinkLocal.parse(text));
    }

    private static byte[] frame(String address, int protocol, int port, int headerWords, int fragmentOffset) {
        return ByteBuffer.allocate(64)
                .putShort(12, (short) 0x0800)
                .put(14, (byte) (0x40 | headerWords))
                .putShort(20, (short) (0x4000 | fragmentOffset))
                .put(23, (byte) protocol)
                .putInt(30, Subnet.parseAddress(address))
                .putShort(16 + 4 * headerWords, (short) port)
                .array();
    }

    private static void assertFrame(boolean admitted, LinkLocal given, byte[] frame) {
        assertEquals(admitted, LinkLocal.decode(given.encode()).admits(ByteBuffer.wrap(frame)), "a worker");
        assertEquals(
                admitted + "\n", decide(given, "", "frame " + HexFormat.of().formatHex(frame)), "a container's relay");
    }

    private static void assertQemu(boolean admitted, LinkLocal given, String address, int port) {
        assertEquals(
                admitted + " " + admitted + "\n",
                decide(given, "./preload.so", "socket " + address + " " + port),
                address);
    }

    private static String decide(LinkLocal given, String preload, String arguments) {
        return new ProcessRunner()
                .run(
                        "env",
                        "--chdir=" + directory,
                        "--split-string=LD_PRELOAD=" + preload + " " + LinkLocal.VARIABLE + "=" + given.encode()
                                + " ./decide " + arguments);
    }
}
