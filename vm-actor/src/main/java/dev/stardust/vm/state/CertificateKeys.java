package dev.stardust.vm.state;

import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.cluster.security.keys.KeyEntries;
import java.io.IOException;
import java.nio.charset.StandardCharsets;

/**
 * Encrypts and decrypts the ingress's private keys with the cluster key. Each key is bound to the id of its owner, such as a
 * {@link CertificateEntry}. Methods block.
 */
public record CertificateKeys(KeyWrapper keys) {
    private static final String CLUSTER_KEY_ID =
            KeyEntries.ID.substring(Kind.SETTINGS.key("").length());

    public String encrypt(String id, String pem) throws IOException {
        return keys.wrap(pem.getBytes(StandardCharsets.US_ASCII), context(id));
    }

    /**
     * Returns the key as PEM.
     *
     * @throws KeyWrapper.UnavailableException if a later attempt may succeed
     */
    public String decrypt(String id, String encrypted) throws IOException {
        return new String(keys.unwrap(encrypted, context(id)), StandardCharsets.US_ASCII);
    }

    /** Returns whether a key was encrypted with a cluster key that has since been reset. */
    public static boolean isLost(ClusterState state, String encrypted) {
        return state.find(Kind.SETTINGS, CLUSTER_KEY_ID)
                .filter(id -> encrypted.startsWith(id + ":"))
                .isEmpty();
    }

    private static String context(String id) {
        return "certificate " + id;
    }
}
