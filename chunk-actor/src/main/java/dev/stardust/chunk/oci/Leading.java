package dev.stardust.chunk.oci;

import dev.stardust.chunk.http.Proxies;
import dev.stardust.chunk.http.RedirectPolicy;
import java.io.IOException;
import java.net.URI;

/**
 * The redirect policy under its former name.
 *
 * @deprecated use {@link RedirectPolicy}
 */
@Deprecated
public final class Leading {
    private Leading() {}

    /** Resolves a location that a server returned, and checks it against the policy. */
    public static URI follow(String server, URI asked, URI from, String to) throws IOException {
        return RedirectPolicy.follow(server, asked, from, to, Proxies.NONE);
    }
}
