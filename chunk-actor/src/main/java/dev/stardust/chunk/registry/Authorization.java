package dev.stardust.chunk.registry;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.http.ConnectionSetupException;
import dev.stardust.chunk.http.RedirectPolicy;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.io.IOException;
import java.net.ConnectException;
import java.net.HttpURLConnection;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLException;

/**
 * Provides the Authorization header for one image repository: basic credentials, or a bearer token obtained with a
 * login or anonymously. The client chooses the token's scope, and takes only the token server's URL and the service
 * name from the registry's challenge.
 */
final class Authorization {
    private static final Pattern WORD = Pattern.compile("([A-Za-z]+)=\"([^\"]*)\"");
    private static final Pattern TOKEN = Pattern.compile("[!-~]{1,65536}");
    private static final Pattern REPOSITORY = Pattern.compile("/v2/(.+)/(?:manifests|blobs|tags)/.*");

    private final Http http;
    private final Source source;
    private final Login login;
    private final String actions;

    /** The other registry that this one redirected to, or null. */
    private final String redirectedTo;

    private volatile String header;
    private volatile String withheldFrom;
    private volatile boolean denied;

    /**
     * Creates an authorization without a header yet.
     *
     * @param login null for anonymous access
     * @param actions {@code pull}, or {@code pull,push}
     */
    Authorization(Http http, Source source, Login login, String actions) {
        this(http, source, login, actions, null);
    }

    private Authorization(Http http, Source source, Login login, String actions, String redirectedTo) {
        this.http = http;
        this.source = source;
        this.login = login;
        this.actions = actions;
        this.redirectedTo = redirectedTo;
    }

    /** Returns the authorization for a registry that this one redirects to. It has no login, and gets anonymous tokens. */
    Authorization forRedirectTo(String host) {
        return new Authorization(http, source, null, actions, host);
    }

    String redirectedTo() {
        return redirectedTo;
    }

    /** The value of the header, or null. */
    String header() {
        return header;
    }

    Login login() {
        return login;
    }

    /** Returns the token server that did not receive the login because it is in another domain, or null. */
    String withheldFrom() {
        return withheldFrom;
    }

    /** Whether the token server has rejected the login. */
    boolean wasDenied() {
        return denied;
    }

    /**
     * Obtains credentials after a 401 response.
     *
     * @param at the URL that was refused
     * @param refused the rejected header; if another thread has already replaced it, nothing is requested
     * @param challenges the response's {@code WWW-Authenticate} values
     * @return whether there is a new header to retry with
     */
    synchronized boolean renew(URI at, String refused, List<String> challenges) throws IOException {
        if (header != null && !header.equals(refused)) {
            return true;
        }
        for (String challenge : challenges) {
            String kind = challenge.strip().split(" ", 2)[0];
            if (kind.equalsIgnoreCase("Bearer")) {
                header = "Bearer " + token(at, challenge);
                return true;
            }
            if (kind.equalsIgnoreCase("Basic") && login != null && login.password() != null && refused == null) {
                header = login.basic();
                return true;
            }
        }
        return false;
    }

    private String token(URI at, String challenge) throws IOException {
        Map<String, String> words = new LinkedHashMap<>();
        for (Matcher m = WORD.matcher(challenge); m.find(); ) {
            words.put(m.group(1).toLowerCase(Locale.ROOT), m.group(2));
        }
        URI realm = http.follow(at, words.getOrDefault("realm", ""));
        String form = form(words.get("service"), scope(at, words.get("scope")));
        Login shown = RedirectPolicy.mayReceiveLogin(at.getHost(), realm.getHost()) ? login : null;
        withheldFrom = login != null && shown == null ? realm.getHost() : null;
        HttpURLConnection response;
        int status;
        try {
            response = shown != null && shown.identityToken() != null
                    ? byIdentityToken(realm, form, shown)
                    : http.send(
                            "GET",
                            URI.create(realm + (realm.getRawQuery() == null ? "?" : "&") + form),
                            shown == null ? Map.of() : Map.of("Authorization", shown.basic()),
                            null);
            status = Http.status(response);
        } catch (ConnectionSetupException e) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot get a token for the registry " + source.host() + " from " + realm.getAuthority() + ": "
                            + e.getMessage(),
                    e);
        } catch (ConnectException | UnknownHostException | SocketTimeoutException | SSLException e) {
            throw new ClusterException(
                    ErrorCode.TIMEOUT,
                    "the registry " + source.host() + " requires a token from " + realm.getHost()
                            + ", which does not respond (" + e.getMessage() + "): try again later",
                    e);
        }
        denied = shown != null && RegistryClient.isDenial(status);
        if (status != HttpURLConnection.HTTP_OK) {
            throw RegistryClient.failure(source, this, status, Http.error(response), "a token from " + realm.getHost());
        }
        JsonNode answer = JsonMappers.STRICT.readTree(Http.bytes(response));
        String token = answer.path("token").asText(answer.path("access_token").asText());
        if (!TOKEN.matcher(token).matches()) {
            throw new IOException(realm.getHost() + " returned no valid access token for " + source);
        }
        return token;
    }

    /** The repository may have another name after a redirect. Without a login, asking for what the other registry names is harmless. */
    private String scope(URI at, String challenged) {
        if (redirectedTo != null && challenged != null) {
            return challenged;
        }
        if (source.repository().isEmpty()) {
            return null;
        }
        Matcher path = REPOSITORY.matcher(at.getPath());
        return "repository:" + (redirectedTo != null && path.matches() ? path.group(1) : source.repository()) + ":"
                + actions;
    }

    private static String form(String service, String scope) {
        List<String> fields = new ArrayList<>();
        if (service != null) {
            fields.add("service=" + escaped(service));
        }
        if (scope != null) {
            fields.add("scope=" + escaped(scope));
        }
        return String.join("&", fields);
    }

    private static String escaped(String text) {
        return URLEncoder.encode(text, StandardCharsets.UTF_8);
    }

    private HttpURLConnection byIdentityToken(URI realm, String form, Login shown) throws IOException {
        String body = "grant_type=refresh_token&client_id=stardust&refresh_token=" + escaped(shown.identityToken())
                + "&" + form;
        return http.post(
                realm,
                Map.of("Content-Type", "application/x-www-form-urlencoded"),
                body.getBytes(StandardCharsets.US_ASCII));
    }
}
