package dev.stardust.cluster.security;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.HexFormat;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;

/**
 * Lets a node into a cluster until it expires, and tells the node whom to believe: {@code sdj1.EXPIRY.AUTHORITY.PROOF}.
 *
 * @param untilS seconds since 1970
 * @param authority SHA-256 of the authority's certificate, hex
 * @param proof HMAC of what stands before it, by the authority's key, hex
 */
public record JoinToken(long untilS, String authority, String proof) {
    private static final Pattern FORM = Pattern.compile("sdj1\\.([0-9]{1,12})\\.([0-9a-f]{64})\\.([0-9a-f]{64})");

    /** A new one. */
    public static JoinToken of(Authority by, Instant until) {
        String authority = hash(by.certificate());
        byte[] said = ("sdj1." + until.getEpochSecond() + "." + authority).getBytes(StandardCharsets.US_ASCII);
        return new JoinToken(
                until.getEpochSecond(),
                authority,
                HexFormat.of().formatHex(FrameSeal.hmac(by.key().getEncoded(), said)));
    }

    /** Reads one; fails with USAGE. */
    public static JoinToken parse(String text) {
        Matcher parts = FORM.matcher(text.strip());
        if (!parts.matches()) {
            throw new ClusterException(
                    ErrorCode.USAGE, "that is no join token: 'stardust cluster token' on a member prints one");
        }
        return new JoinToken(Long.parseLong(parts.group(1)), parts.group(2), parts.group(3));
    }

    private static String hash(X509Certificate certificate) {
        try {
            return HexFormat.of()
                    .formatHex(MessageDigest.getInstance("SHA-256").digest(Authority.encoded(certificate)));
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Fails with REFUSED unless that authority made it, and it is still good. */
    public void require(Authority by, Instant now) {
        byte[] right = of(by, Instant.ofEpochSecond(untilS)).text().getBytes(StandardCharsets.US_ASCII);
        if (!MessageDigest.isEqual(right, text().getBytes(StandardCharsets.US_ASCII))) {
            throw new ClusterException(ErrorCode.REFUSED, "the join token is not of this cluster");
        }
        if (now.getEpochSecond() >= untilS) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "the join token has expired: make another by 'stardust cluster token'");
        }
    }

    /** For connections to the members of its cluster alone. */
    public SSLContext trust() {
        return Trust.pinned(certificate -> hash(certificate).equals(authority));
    }

    /** As it is typed. */
    public String text() {
        return "sdj1." + untilS + "." + authority + "." + proof;
    }
}
