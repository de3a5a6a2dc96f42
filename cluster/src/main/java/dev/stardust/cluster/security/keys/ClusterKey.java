package dev.stardust.cluster.security.keys;

import dev.stardust.cluster.kv.StateCipher;
import dev.stardust.cluster.security.cipher.AesGcm;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.Base64;
import java.util.HexFormat;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.crypto.Cipher;
import javax.crypto.Mac;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/** An AES-256 key that wraps other keys. Its id is a hash of the key, and is not secret. */
final class ClusterKey {
    private static final int KEY_BYTES = 32;
    private static final int ID_BYTES = 16;
    private static final int NONCE_BYTES = 12;
    private static final int TAG_BITS = 128;

    /** A version byte and a salt. */
    private static final int STATE_HEAD_BYTES = 17;

    private static final String MAGIC = "stardust-cluster-key-1";
    private static final Pattern TEXT = Pattern.compile(MAGIC + " ([0-9a-f]{32}) ([0-9a-f]{64})\\s*");

    /** The Base64 part holds at least a nonce and a tag. */
    private static final Pattern WRAPPED = Pattern.compile("([0-9a-f]{32}):([A-Za-z0-9_-]{38,})");

    private static final SecureRandom RANDOM = new SecureRandom();

    private final byte[] secret;
    private final String id;

    private ClusterKey(byte[] secret) {
        this.secret = secret;
        try {
            MessageDigest hash = MessageDigest.getInstance("SHA-256");
            hash.update(MAGIC.getBytes(StandardCharsets.US_ASCII));
            id = HexFormat.of().formatHex(hash.digest(secret), 0, ID_BYTES);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    static ClusterKey generate() {
        return new ClusterKey(random(KEY_BYTES));
    }

    /** Returns the key that one line of a master key file stands for. */
    static ClusterKey ofMaster(String line) {
        return new ClusterKey(hmac(line.getBytes(StandardCharsets.UTF_8), "stardust master key"));
    }

    /** Returns an independent secret for a purpose. */
    byte[] derive(String purpose) {
        return hmac(secret, purpose);
    }

    private static byte[] hmac(byte[] key, String text) {
        try {
            Mac mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(key, "HmacSHA256"));
            return mac.doFinal(text.getBytes(StandardCharsets.UTF_8));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Encrypts cluster state. Each message has its own key, so their number is not limited by GCM's nonces. */
    byte[] encryptState(byte[] plain) {
        byte[] head = random(STATE_HEAD_BYTES);
        head[0] = StateCipher.VERSION;
        byte[] message = Arrays.copyOf(head, STATE_HEAD_BYTES + plain.length + AesGcm.TAG_BYTES);
        ByteBuffer body = ByteBuffer.wrap(message).position(STATE_HEAD_BYTES);
        new AesGcm().encrypt(stateParameters(head), ByteBuffer.wrap(plain), body);
        return message;
    }

    byte[] decryptState(byte[] message) throws IOException {
        if (message.length < STATE_HEAD_BYTES + AesGcm.TAG_BYTES) {
            throw new IOException("the encrypted cluster state is truncated");
        }
        ByteBuffer body = ByteBuffer.wrap(message).position(STATE_HEAD_BYTES);
        byte[] plain = new byte[body.remaining() - AesGcm.TAG_BYTES];
        if (!new AesGcm().decrypt(stateParameters(message), body, ByteBuffer.wrap(plain))) {
            throw new IOException("cannot decrypt the cluster state: it is damaged, or needs another key than " + id);
        }
        return plain;
    }

    private AesGcm.Parameters stateParameters(byte[] head) {
        return new AesGcm.Parameters(
                derive("state " + HexFormat.of().formatHex(head, 0, STATE_HEAD_BYTES)), new byte[NONCE_BYTES]);
    }

    /** Parses the result of {@link #encoded}. Empty if it is damaged. */
    static Optional<ClusterKey> parse(byte[] encoded) {
        Matcher text = TEXT.matcher(new String(encoded, StandardCharsets.US_ASCII));
        return text.matches()
                ? Optional.of(new ClusterKey(HexFormat.of().parseHex(text.group(2))))
                        .filter(key -> key.id.equals(text.group(1)))
                : Optional.empty();
    }

    /** Returns the content of a key file, which includes the secret. */
    byte[] encoded() {
        return (MAGIC + " " + id + " " + HexFormat.of().formatHex(secret) + "\n").getBytes(StandardCharsets.US_ASCII);
    }

    String id() {
        return id;
    }

    /** Returns the id of the cluster key that produced a wrapped key. */
    static String idOf(String wrapped) throws IOException {
        return parts(wrapped).group(1);
    }

    String wrap(byte[] key, String context) {
        byte[] nonce = random(NONCE_BYTES);
        try {
            byte[] sealed = cipher(Cipher.ENCRYPT_MODE, nonce, context).doFinal(key);
            ByteBuffer both =
                    ByteBuffer.allocate(NONCE_BYTES + sealed.length).put(nonce).put(sealed);
            return id + ":" + Base64.getUrlEncoder().withoutPadding().encodeToString(both.array());
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    byte[] unwrap(String wrapped, String context) throws IOException {
        try {
            byte[] both = Base64.getUrlDecoder().decode(parts(wrapped).group(2));
            return cipher(Cipher.DECRYPT_MODE, both, context).doFinal(both, NONCE_BYTES, both.length - NONCE_BYTES);
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw new IOException("cannot decrypt a stored key: it was modified, or belongs to other data", e);
        }
    }

    private static Matcher parts(String wrapped) throws IOException {
        Matcher parts = WRAPPED.matcher(String.valueOf(wrapped));
        if (!parts.matches()) {
            throw new IOException("cannot decrypt a stored key: it is damaged");
        }
        return parts;
    }

    private Cipher cipher(int mode, byte[] nonce, String context) throws GeneralSecurityException {
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
        cipher.init(mode, new SecretKeySpec(secret, "AES"), new GCMParameterSpec(TAG_BITS, nonce, 0, NONCE_BYTES));
        cipher.updateAAD(context.getBytes(StandardCharsets.UTF_8));
        return cipher;
    }

    private static byte[] random(int length) {
        byte[] bytes = new byte[length];
        RANDOM.nextBytes(bytes);
        return bytes;
    }
}
