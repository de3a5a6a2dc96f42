package dev.stardust.chunk.http;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.util.Map;
import java.util.Set;

/**
 * Sends requests to a static web server. It follows the redirects that the {@link RedirectPolicy} allows, and sends
 * credentials only to the origin that the user named. Thread-safe.
 */
public final class WebClient {
    /** The longest wait for the next bytes of a response. */
    public static final int READ_MS = 15_000;

    private static final int CONNECT_MS = 10_000;
    private static final int MAX_REDIRECTS = 5;
    private static final Set<Integer> REDIRECTS = Set.of(301, 302, 303, 307, 308);

    private final HttpAccess access;
    private final URI base;
    private final String authorization;

    /**
     * Creates a client.
     *
     * @param base the URL that the user named
     * @param authorization the value of that header, or null
     */
    public WebClient(HttpAccess access, URI base, String authorization) {
        this.access = access;
        this.base = base;
        this.authorization = authorization;
    }

    /**
     * Sends a request without a body, and returns the final response with any status.
     *
     * @throws ClusterException if a redirect is refused
     */
    public HttpURLConnection send(String method, URI address, Map<String, String> headers) throws IOException {
        URI url = address;
        for (int redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
            HttpURLConnection http = connect(method, url, request -> headers.forEach(request::setRequestProperty));
            try {
                if (!REDIRECTS.contains(access.proxies().status(url, http))
                        || http.getHeaderField("Location") == null) {
                    return http;
                }
            } catch (IOException e) {
                http.disconnect();
                throw e;
            }
            String location = http.getHeaderField("Location");
            http.disconnect();
            url = RedirectPolicy.follow("the server of " + this, base, url, location, access.proxies());
        }
        throw new ClusterException(
                ErrorCode.REFUSED, "the server of " + this + " redirects too many times: check the URL");
    }

    /** Opens a single request, whose body the caller may write. Redirects are not followed. */
    public HttpURLConnection connect(String method, URI url, Proxies.Request more) throws IOException {
        boolean sameOrigin =
                url.getScheme().equals(base.getScheme()) && url.getAuthority().equals(base.getAuthority());
        return access.connect(url, base.getAuthority(), http -> {
            http.setRequestMethod(method);
            http.setConnectTimeout(CONNECT_MS);
            http.setReadTimeout(READ_MS);
            http.setRequestProperty("Accept", "*/*");
            http.setRequestProperty("Accept-Encoding", "identity");
            if (authorization != null && sameOrigin) {
                http.setRequestProperty("Authorization", authorization);
            }
            more.configure(http);
        });
    }

    /** Omits the query, which may contain a token. */
    @Override
    public String toString() {
        return base.getScheme() + "://" + base.getRawAuthority() + base.getRawPath();
    }
}
