package dev.stardust.cluster.security;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;

class AuthorityTest {
    private final Instant now = Instant.now();
    private final Authority ours = Authority.make("ours", now);
    private final Authority theirs = Authority.make("theirs", now);

    private static X509Certificate[] shown(Credentials node) {
        return node.getCertificateChain(node.chooseEngineServerAlias("EC", null, null));
    }

    @Test
    void nodeTrustsOnlyItsOwnCa() throws IOException, CertificateException {
        Credentials node = new Credentials(ours, "127.0.0.1", () -> now);
        node.trust()
                .checkClientTrusted(
                        shown(new Credentials(Authority.parse(ours.secretText()), "host-b", () -> now)), "EC");
        assertThrows(CertificateException.class, () -> node.trust()
                .checkClientTrusted(shown(new Credentials(theirs, "host-b", () -> now)), "EC"));
        assertThrows(IOException.class, () -> Authority.parse(ours.publicText()));
    }

    @Test
    void certificateIsRenewedLongBeforeExpiry() {
        AtomicReference<Instant> clock = new AtomicReference<>(now);
        Credentials node = new Credentials(ours, "127.0.0.1", clock::get);
        X509Certificate first = shown(node)[0];
        clock.set(now.plus(Duration.ofHours(23)));
        assertEquals(first, shown(node)[0]);
        clock.set(now.plus(Duration.ofHours(25)));
        assertNotEquals(first, shown(node)[0]);
    }

    @Test
    void joinTokenIsValidForItsClusterUntilExpiry() {
        JoinToken token =
                JoinToken.parse(JoinToken.of(ours, now.plusSeconds(60)).text() + "\r\n");
        token.require(ours, now);
        assertTrue(assertThrows(ClusterException.class, () -> token.require(ours, now.plusSeconds(60)))
                .getMessage()
                .contains("expired"));
        assertThrows(ClusterException.class, () -> token.require(theirs, now));
        assertThrows(ClusterException.class, () -> new JoinToken(token.untilS() + 1, token.authority(), token.proof())
                .require(ours, now));
        assertThrows(ClusterException.class, () -> JoinToken.parse(token.text().substring(1)));
    }

    @Test
    void onlyTheIntendedEnvelopeDecryptsTheCa() throws IOException {
        KeyEnvelope envelope = new KeyEnvelope();
        String sealed = KeyEnvelope.seal(ours, envelope.offer());

        assertEquals(ours, envelope.open(sealed));
        String overheard = new String(Base64.getDecoder().decode(sealed.split(" ")[1]), StandardCharsets.ISO_8859_1);
        assertTrue(ours.secretText().lines().filter(line -> line.length() > 16).noneMatch(overheard::contains));
        assertThrows(IOException.class, () -> new KeyEnvelope().open(sealed));
        for (String damaged : List.of(
                "",
                "a b",
                sealed.substring(0, sealed.length() - 8),
                new KeyEnvelope().offer() + sealed.substring(sealed.indexOf(' ')))) {
            assertThrows(IOException.class, () -> envelope.open(damaged), damaged);
        }
        assertThrows(IOException.class, () -> KeyEnvelope.seal(ours, "AAAA"));
    }
}
