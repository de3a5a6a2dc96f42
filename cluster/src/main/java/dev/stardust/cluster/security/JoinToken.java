package dev.stardust.cluster.security;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.HexFormat;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;

/**
 * A token that admits a new node to a cluster until it expires, and identifies the CA that the node must trust. Its
 * form is {@code sdj1.EXPIRY.AUTHORITY.PROOF}.
 *
 * @param untilS the expiry, in seconds since 1970
 * @param authority the SHA-256 of the CA certificate, in hex
 * @param proof the HMAC of the preceding parts under the CA key, or a random secret, in hex
 */
public record JoinToken(long untilS, String authority, String proof) {
    private static final Pattern FORM = Pattern.compile("sdj1\\.([0-9]{1,12})\\.([0-9a-f]{64})\\.([0-9a-f]{64})");

    /** Creates a token. */
    public static JoinToken of(Authority by, Instant until) {
        String authority = hash(by.certificate());
        byte[] said = ("sdj1." + until.getEpochSecond() + "." + authority).getBytes(StandardCharsets.US_ASCII);
        return new JoinToken(
                until.getEpochSecond(),
                authority,
                HexFormat.of().formatHex(FrameSeal.hmac(by.key().getEncoded(), said)));
    }

    /** Parses a token, or throws USAGE. */
    public static JoinToken parse(String text) {
        Matcher parts = FORM.matcher(text.strip());
        if (!parts.matches()) {
            throw new ClusterException(
                    ErrorCode.USAGE, "invalid join token: run 'stardust cluster token' on a cluster member to get one");
        }
        return new JoinToken(Long.parseLong(parts.group(1)), parts.group(2), parts.group(3));
    }

    /** Creates a token that only an entry in the cluster state makes valid. */
    public static JoinToken random(Authority by, Instant until) {
        return new JoinToken(until.getEpochSecond(), hash(by.certificate()), Digests.randomHex());
    }

    /** Returns the name under which the cluster state stores this token. */
    public String id() {
        return Digests.sha256(text().getBytes(StandardCharsets.US_ASCII));
    }

    private static String hash(X509Certificate certificate) {
        return Digests.sha256(Authority.encoded(certificate));
    }

    /** Throws REFUSED unless this CA issued the token and it has not expired. */
    public void require(Authority by, Instant now) {
        byte[] right = of(by, Instant.ofEpochSecond(untilS)).text().getBytes(StandardCharsets.US_ASCII);
        if (!MessageDigest.isEqual(right, text().getBytes(StandardCharsets.US_ASCII))) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the join token does not belong to this cluster, or is no longer valid: run 'stardust cluster token' on a member"
                            + " of this cluster to get one");
        }
        if (now.getEpochSecond() >= untilS) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the join token has expired: run 'stardust cluster token' on a cluster member to get a new one");
        }
    }

    /** Returns a TLS context that trusts only the members of the token's cluster. */
    public SSLContext trust() {
        return Trust.pinned(certificate -> hash(certificate).equals(authority));
    }

    /** Returns the token as the user enters it. */
    public String text() {
        return "sdj1." + untilS + "." + authority + "." + proof;
    }
}
