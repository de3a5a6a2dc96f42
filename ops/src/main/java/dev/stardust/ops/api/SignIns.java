package dev.stardust.ops.api;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.resource.Dashboard;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.Base64;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * Keeps long-lived tokens out of links and browsers. A ticket stands for a token once. A session token is a token with an
 * expiry, encrypted under the root token, so it works on every node and after a restart, and ends with the token that it
 * contains. Thread-safe.
 */
final class SignIns {
    static final Duration TICKET_LIFE = Duration.ofMinutes(5);
    static final Duration SESSION_LIFE = Duration.ofHours(12);
    static final int MAX_TICKETS_PER_TOKEN = 16;

    private static final String TICKET = "sdk1.";
    private static final String SESSION = "sds1.";
    private static final int TICKET_BYTES = 32;
    private static final int NONCE_BYTES = 12;
    private static final int TAG_BITS = 128;

    private record Held(String token, Instant expires) {}

    /** @param holder the same for all sessions of one token */
    private record Ticket(Held held, String holder) {}

    private final Supplier<String> rootToken;
    private final Supplier<Instant> clock;
    private final Map<String, Ticket> tickets = new LinkedHashMap<>();

    SignIns(Supplier<String> rootToken, Supplier<Instant> clock) {
        this.rootToken = rootToken;
        this.clock = clock;
    }

    static boolean isTicket(String token) {
        return token.startsWith(TICKET);
    }

    static boolean isSession(String token) {
        return token.startsWith(SESSION);
    }

    /** Replaces the token's oldest ticket if it has too many. */
    synchronized Dashboard.Credential ticket(String token) {
        tickets.values().removeIf(old -> hasExpired(old.held()));
        String holder = tokenIn(token).orElse(token);
        List<String> own = tickets.keySet().stream()
                .filter(ticket -> tickets.get(ticket).holder().equals(holder))
                .toList();
        if (own.size() >= MAX_TICKETS_PER_TOKEN) {
            tickets.remove(own.get(0));
        }
        String ticket = TICKET + HexFormat.of().formatHex(random(TICKET_BYTES));
        Held held = new Held(token, clock.get().plus(TICKET_LIFE));
        tickets.put(hash(ticket), new Ticket(held, holder));
        return new Dashboard.Credential(ticket, held.expires().toString());
    }

    /** Uses up a ticket, and returns its token. */
    synchronized Optional<String> redeem(String ticket) {
        return Optional.ofNullable(tickets.remove(hash(ticket)))
                .map(Ticket::held)
                .filter(held -> !hasExpired(held))
                .map(Held::token);
    }

    /** A session token cannot extend its own life. */
    Dashboard.Credential session(String token) {
        Held held = decrypt(token).orElse(new Held(token, clock.get().plus(SESSION_LIFE)));
        byte[] nonce = random(NONCE_BYTES);
        try {
            byte[] sealed = cipher(Cipher.ENCRYPT_MODE, nonce)
                    .doFinal((held.expires() + " " + held.token()).getBytes(StandardCharsets.UTF_8));
            byte[] all = ByteBuffer.allocate(NONCE_BYTES + sealed.length)
                    .put(nonce)
                    .put(sealed)
                    .array();
            return new Dashboard.Credential(
                    SESSION + Base64.getUrlEncoder().withoutPadding().encodeToString(all),
                    held.expires().toString());
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Returns the token in a session token that has not expired. */
    Optional<String> tokenIn(String session) {
        return decrypt(session).filter(held -> !hasExpired(held)).map(Held::token);
    }

    /** Returns the expiry of a session token, which identifies the session and its renewals. */
    Optional<Instant> expiryOf(String session) {
        return decrypt(session).map(Held::expires);
    }

    private Optional<Held> decrypt(String session) {
        if (!isSession(session)) {
            return Optional.empty();
        }
        try {
            byte[] all = Base64.getUrlDecoder().decode(session.substring(SESSION.length()));
            if (all.length < NONCE_BYTES + TAG_BITS / Byte.SIZE) {
                return Optional.empty();
            }
            byte[] plain = cipher(Cipher.DECRYPT_MODE, Arrays.copyOf(all, NONCE_BYTES))
                    .doFinal(all, NONCE_BYTES, all.length - NONCE_BYTES);
            String[] fields = new String(plain, StandardCharsets.UTF_8).split(" ", 2);
            return Optional.of(new Held(fields[1], Instant.parse(fields[0])));
        } catch (GeneralSecurityException | IllegalArgumentException forged) {
            return Optional.empty();
        }
    }

    private Cipher cipher(int mode, byte[] nonce) throws GeneralSecurityException {
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
        byte[] key = HexFormat.of().parseHex(hash("stardust session key " + rootToken.get()));
        cipher.init(mode, new SecretKeySpec(key, "AES"), new GCMParameterSpec(TAG_BITS, nonce));
        return cipher;
    }

    private boolean hasExpired(Held held) {
        return !clock.get().isBefore(held.expires());
    }

    private static String hash(String text) {
        return Sha256.of(text);
    }

    private static byte[] random(int length) {
        byte[] bytes = new byte[length];
        new SecureRandom().nextBytes(bytes);
        return bytes;
    }
}
