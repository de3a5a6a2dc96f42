package dev.stardust.chunk.registry;

import java.nio.charset.StandardCharsets;
import java.util.Base64;

/**
 * A user's credentials for an image registry. They are held only for the duration of a request and are never stored.
 *
 * @param password null if there is an identity token
 * @param identityToken the token that docker received in exchange for the password, or null
 */
public record Login(String user, String password, String identityToken) {
    String basic() {
        return "Basic " + Base64.getEncoder().encodeToString((user + ":" + password).getBytes(StandardCharsets.UTF_8));
    }

    /** Omits the secrets, because the result may be logged. */
    @Override
    public String toString() {
        return "login of " + user;
    }
}
