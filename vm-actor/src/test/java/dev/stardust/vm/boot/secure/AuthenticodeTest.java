package dev.stardust.vm.boot.secure;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.text.TextEncodingException;
import dev.stardust.vm.boot.TestKernel;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AuthenticodeTest {
    private static final int CHECKSUM = 0x98;
    private static final int TABLE_SIZE = 0xec;

    @TempDir
    static Path directory;

    private static TestSigner owner;
    private static byte[] unsigned;
    private static byte[] signed;

    @BeforeAll
    static void sign() throws IOException {
        owner = TestSigner.create(directory, "owner", "-newkey rsa:2048");
        unsigned = TestKernel.efiImageOf(TestKernel.elf(true, 4096));
        signed = owner.sign(unsigned);
    }

    private static boolean isTrusted(byte[] kernel, TestSigner by) throws IOException {
        Optional<SignedExecutable> file = SignedExecutable.of(kernel);
        try {
            return file.isPresent()
                    && Authenticode.signers(file.get()).stream()
                            .anyMatch(new TrustStore(List.of(by.certificate()))::trusts);
        } catch (UntrustedException e) {
            return false;
        }
    }

    @Test
    void anyOfSeveralSignaturesSuffices() throws IOException {
        TestSigner namesake =
                TestSigner.create(Files.createDirectory(directory.resolve("other")), "owner", TestSigner.EC);
        assertFalse(isTrusted(signed, namesake));
        assertFalse(isTrusted(namesake.issue("forged", "codeSigning").sign(unsigned), owner));
        assertTrue(isTrusted(namesake.sign(signed), namesake));
        assertTrue(isTrusted(namesake.sign(signed), owner));
    }

    @Test
    void onlyAnAuthorityDelegatesAndOnlyForCodeSigning() throws IOException {
        TestSigner builder = owner.issue("builder", "codeSigning");
        assertTrue(isTrusted(builder.sign(unsigned), owner));
        assertTrue(isTrusted(builder.sign(unsigned), builder));
        assertFalse(isTrusted(owner.issue("web", "serverAuth").sign(unsigned), owner));
        assertFalse(isTrusted(builder.issue("friend", "codeSigning").sign(unsigned), builder));
    }

    @Test
    @Tag("soak")
    void everyByteButTheChecksumIsCovered() throws IOException {
        for (int at = 0; at < unsigned.length; at++) {
            byte[] altered = signed.clone();
            altered[at] ^= 1;
            assertEquals(at >= CHECKSUM && at < CHECKSUM + 4, isTrusted(altered, owner), "byte " + at);
        }
        assertFalse(isTrusted(Arrays.copyOf(signed, signed.length + 8), owner));
    }

    @Test
    void replacingTheDigestInvalidatesTheSignature() throws IOException {
        byte[] altered = signed.clone();
        altered[unsigned.length - 1] ^= 1;
        String text = HexFormat.of().formatHex(altered);
        assertTrue(text.contains(digest(signed)));
        assertFalse(isTrusted(HexFormat.of().parseHex(text.replace(digest(signed), digest(altered))), owner));
    }

    private static String digest(byte[] kernel) {
        return HexFormat.of()
                .formatHex(SignedExecutable.of(kernel).orElseThrow().digest(Sha256.begin()));
    }

    @Test
    void randomDamageNeverCrashesOrAdmitsAnAlteredKernel() throws IOException {
        int[] edges = {0, -1, 8, Integer.MAX_VALUE, Integer.MIN_VALUE, signed.length, signed.length - 4};
        for (int seed = 0; seed < 3000; seed++) {
            SplittableRandom random = new SplittableRandom(seed);
            ByteBuffer file = ByteBuffer.wrap(signed.clone()).order(ByteOrder.LITTLE_ENDIAN);
            file.put(unsigned.length - 1, (byte) 1);
            for (int n = random.nextInt(3); n >= 0; n--) {
                switch (random.nextInt(8)) {
                    case 0, 1 -> file.putInt(4 * random.nextInt(64), edges[random.nextInt(edges.length)]);
                    case 2 -> file.putInt(unsigned.length, edges[random.nextInt(edges.length)]);
                    default -> file.put(random.nextInt(unsigned.length, signed.length), (byte) random.nextInt());
                }
            }
            int length = seed % 10 == 0 ? random.nextInt(signed.length) : signed.length;
            assertFalse(isTrusted(Arrays.copyOf(file.array(), length), owner), "seed " + seed);
        }
    }

    @Test
    void deeplyNestedSignatureIsRejected() {
        int size = 64_000;
        ByteBuffer file =
                ByteBuffer.wrap(Arrays.copyOf(signed, unsigned.length + size)).order(ByteOrder.LITTLE_ENDIAN);
        file.putInt(TABLE_SIZE, size).putInt(unsigned.length, size).position(unsigned.length + 8);
        while (file.hasRemaining()) {
            file.put((byte) 0x30).put((byte) 0x80);
        }
        SignedExecutable nested = SignedExecutable.of(file.array()).orElseThrow();
        assertThrows(UntrustedException.class, () -> Authenticode.signers(nested));
    }

    @Test
    void certificatesAreReadAsPeopleSaveThem() throws Exception {
        String pem = Files.readString(owner.certificateFile());
        String key = Files.readString(owner.key());
        List<X509Certificate> expected = List.of(owner.certificate());
        for (String text : List.of(
                "\uFEFF" + pem.replace("\n", "\r\n"),
                pem.indent(4),
                pem.replace("\n", ""),
                key + pem + "end",
                TestSigner.run("openssl", "openssl x509 -text -addtrust codeSigning -in " + owner.certificateFile()))) {
            assertEquals(expected, parse(text), text);
        }
        assertEquals(expected, Certificates.parse("f", pem.getBytes(StandardCharsets.UTF_16)));
        assertThrows(
                TextEncodingException.class, () -> Certificates.parse("f", pem.getBytes(StandardCharsets.UTF_16LE)));
        assertEquals(expected, Certificates.parse("f", owner.certificate().getEncoded()));
        assertEquals(2, parse(pem + pem).size());
        for (String text : List.of("", key, pem.substring(0, 300))) {
            assertEquals(List.of(), parse(text), text);
        }
    }

    private static List<X509Certificate> parse(String text) throws TextEncodingException {
        return Certificates.parse("f", text.getBytes(StandardCharsets.UTF_8));
    }
}
