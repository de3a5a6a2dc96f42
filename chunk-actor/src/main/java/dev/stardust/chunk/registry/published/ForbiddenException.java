package dev.stardust.chunk.registry.published;

/** A web server responded with 403, which does not show whether the file exists. */
final class ForbiddenException extends DistributionException {
    private static final long serialVersionUID = 1L;

    ForbiddenException(String file) {
        super("the server denied access to " + file
                + " (HTTP 403): make the file public, and check the rules of the CDN or firewall. A bucket that may"
                + " not be listed also responds like this to a wrong address");
    }
}
