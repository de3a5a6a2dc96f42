package dev.stardust.ops.cluster.ingress;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Reads the files that OpenSSL writes. */
class KeyedChainTest {
    private static final String FILES =
            """
            set -e
            new() { name=$1; shift; openssl req -x509 -days 30 -subj /CN=$name -out $name "$@"; }
            leaf() { name=$1; shift; new $name -CA middle -CAkey middle.key -addext basicConstraints=CA:false "$@"; }
            ec='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
            names='-addext subjectAltName=DNS:Shop.test,DNS:*.shop.test,DNS:a_b.test,IP:10.0.0.1'
            new root $ec -keyout root.key
            new middle $ec -keyout middle.key -CA root -CAkey root.key
            openssl ecparam -genkey -name prime256v1 -out ec.sec1
            openssl genrsa -traditional -out rsa.pkcs1 2048
            for type in ec.sec1 rsa.pkcs1; do
              openssl pkey -in $type -out ${type%.*}.pkcs8
              leaf ${type%.*} -key $type $names
            done
            openssl pkey -in ec.sec1 -aes128 -passout pass:word -out locked.pkcs8
            openssl rsa -in rsa.pkcs1 -traditional -aes128 -passout pass:word -out locked.pkcs1
            openssl req -new -key ec.sec1 -subj /CN=x -out request
            leaf huge -key ec.sec1 -addext subjectAltName=$(seq -s, -f DNS:name-%g.example.test 1000)
            leaf nameless -key ec.sec1
            leaf client -key ec.sec1 $names -addext extendedKeyUsage=clientAuth
            leaf sha1 -key ec.sec1 $names -sha1
            leaf weak -newkey rsa:1024 -nodes -keyout weak.key $names
            leaf edwards -newkey ed25519 -nodes -keyout edwards.key $names
            head -n 4 middle >cut
            head -n 4 rsa.pkcs1 >cut.key
            sed 3d rsa.pkcs1 >holed.key
            """;

    @TempDir
    static Path directory;

    @BeforeAll
    static void writeFiles() throws Exception {
        Process shell = new ProcessBuilder("bash", "-fc", FILES)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .start();
        String output = new String(shell.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertEquals(0, shell.waitFor(), output);
    }

    private static String read(String names) throws IOException {
        StringBuilder text = new StringBuilder();
        for (String name : names.split(" ", -1)) {
            text.append(Files.readString(directory.resolve(name)));
        }
        return text.toString();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "ec middle ec.sec1",
                "ec middle ec.pkcs8",
                "rsa middle rsa.pkcs1",
                "rsa.pkcs8 middle rsa",
                "rsa rsa middle rsa.pkcs1 rsa.pkcs1"
            })
    void keysOfEachFormatAndChainsInAnyOrderAreNormalized(String files) throws IOException {
        String type = files.substring(0, 3).strip();
        String plain = read(files);
        for (String text : List.of(
                plain,
                "\uFEFFBag Attributes\r\n" + plain.replace("\n", "\r\n"),
                plain.indent(4),
                plain.replace("\n", ""))) {
            KeyedChain parsed = KeyedChain.parse(text, Instant.now());
            assertEquals(read(type + " middle"), Pem.of(parsed.chain()));
            assertEquals(
                    Pem.privateKeys(read(type + ".pkcs8")).get(0).getAlgorithm(),
                    parsed.key().getAlgorithm());
            assertTrue(KeyedChain.matches(
                    parsed.leaf(), Pem.privateKeys(Pem.of(parsed.key())).get(0)));
            assertEquals(List.of("shop.test", "*.shop.test"), parsed.names());
            assertFalse(parsed.lacksIssuer());
        }
    }

    @ParameterizedTest
    @CsvSource({
        "ec middle, no private key",
        "ec.sec1, no certificate",
        "request ec.sec1, not the request",
        "ec middle rsa.pkcs1, does not belong",
        "ec root.key, does not belong",
        "ec ec.sec1 rsa.pkcs1, 2 private keys",
        "ec root ec.sec1, missing intermediate",
        "ec locked.pkcs8, passphrase",
        "rsa locked.pkcs1, passphrase",
        "ec cut ec.sec1, certificate is cut off",
        "rsa cut.key, key is cut off",
        "rsa holed.key, key is damaged",
        "nameless ec.sec1, subjectAltName",
        "huge ec.sec1, fewer names",
        "client ec.sec1, serverAuth",
        "sha1 ec.sec1, SHA1",
        "weak weak.key, type or size",
        "edwards edwards.key, type or size"
    })
    void unusableFilesAreRefusedWithTheCause(String files, String cause) {
        assertRefused(files, Instant.now(), cause);
    }

    @Test
    void aCertificateOutsideItsValidityIsRefused() {
        assertRefused("ec ec.sec1", Instant.now().plus(Duration.ofDays(31)), "it expired at");
        assertRefused("ec ec.sec1", Instant.now().minus(Duration.ofDays(1)), "is not valid before");
    }

    private static void assertRefused(String files, Instant now, String cause) {
        String message = assertThrows(IOException.class, () -> KeyedChain.parse(read(files), now))
                .getMessage();
        assertTrue(message.contains(cause), message);
    }
}
