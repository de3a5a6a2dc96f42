package dev.stardust.vm.state;

/**
 * The cluster's credentials after a rotation, under the key {@code credentials/current}. The entry only carries them to
 * the hosts, which keep them in files.
 *
 * @param serial grows with each rotation
 * @param token the root token
 * @param authority the CA with its private key, as PEM; null if it was never rotated
 * @param crossSigned the CA's certificate as its predecessor signed it, as PEM; null if it was never rotated
 */
public record CredentialsEntry(long serial, String token, String authority, String crossSigned) {
    public static final String NAME = "current";

    /** Omits the secrets. */
    @Override
    public String toString() {
        return "credentials " + serial;
    }
}
