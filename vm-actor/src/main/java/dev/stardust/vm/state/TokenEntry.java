package dev.stardust.vm.state;

import dev.stardust.cluster.security.Grants;
import dev.stardust.cluster.security.Role;

/**
 * An API token in the cluster state, under the key {@code tokens/NAME}.
 *
 * @param hash the SHA-256 of the token, in hex
 * @param prefix the start of the names that the token is limited to; empty for all names
 * @param created in ISO 8601 format
 * @param expiresMs in milliseconds since 1970, or null
 */
public record TokenEntry(
        String hash, Role role, String prefix, Grants grants, String created, String createdBy, Long expiresMs) {
    public boolean hasExpired(long nowMs) {
        return expiresMs != null && nowMs >= expiresMs;
    }
}
