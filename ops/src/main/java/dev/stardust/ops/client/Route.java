package dev.stardust.ops.client;

import java.net.URI;

/**
 * A URL at which clients reach a service of a deployment through the ingress.
 *
 * @param service the entry of the deployment's file
 * @param url for a private clone, it includes the key
 * @param key the value of the header {@code Stardust-Key} for a private clone; otherwise null
 */
public record Route(String service, URI url, int guestPort, String key) {
    /** Omits the key, so that it does not end up in a log. */
    @Override
    public String toString() {
        return service + " at https://" + url.getRawAuthority() + url.getRawPath();
    }
}
