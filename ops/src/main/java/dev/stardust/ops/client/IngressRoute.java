package dev.stardust.ops.client;

/**
 * A host name and path prefix of the ingress.
 *
 * @param service the replica group that gets the requests, with the guest's port
 * @param certificate {@code acme}, {@code internal} or {@code uploaded}; {@code pending} while the name has none
 * @param expires the certificate's expiry in ISO 8601 format, or null
 * @param problem what is wrong with the certificate, or null
 */
public record IngressRoute(
        String name,
        String path,
        String deployment,
        String service,
        String certificate,
        String expires,
        String problem) {}
