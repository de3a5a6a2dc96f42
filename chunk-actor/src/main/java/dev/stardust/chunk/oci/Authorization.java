package dev.stardust.chunk.oci;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chunk.http.ConnectionSetupException;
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
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLException;

/**
 * What requests to one repository are authorized by: a login itself, or a token that is given for it, or to anybody. Which token
 * is asked for is our choice; of what the registry says only the address and the service are taken.
 */
final class Authorization {
    private static final ObjectMapper JSON = new ObjectMapper();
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

    /**
     * One that has nothing to show yet.
     *
     * @param login null for none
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

    /** A host that wanted the login and did not get it, or null. */
    String withheldFrom() {
        return withheldFrom;
    }

    /**
     * Gets what the registry wants to see.
     *
     * @param at the URL that was refused
     * @param refused what it was shown; if that has been renewed meanwhile, nothing is to be done
     * @param challenges the values of its {@code WWW-Authenticate}
     * @return whether there is something new to show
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
        Login shown = Leading.mayHaveLogin(at.getHost(), realm.getHost()) ? login : null;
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
                    "the registry " + source.host() + " wants a token of " + realm.getHost()
                            + ", which does not answer (" + e.getMessage() + "): try again later",
                    e);
        }
        if (status != HttpURLConnection.HTTP_OK) {
            throw RegistryClient.failure(
                    source, this, status, Http.error(response), "a token of " + realm.getHost() + " for it");
        }
        JsonNode answer = JSON.readTree(Http.bytes(response));
        String token = answer.path("token").asText(answer.path("access_token").asText());
        if (!TOKEN.matcher(token).matches()) {
            throw new IOException(realm.getHost() + " gave no token for " + source);
        }
        return token;
    }

    /** The repository may have another name after a redirect. Without a login, asking for what the other registry names is harmless. */
    private String scope(URI at, String challenged) {
        if (redirectedTo != null && challenged != null) {
            return challenged;
        }
        Matcher path = REPOSITORY.matcher(at.getPath());
        return "repository:" + (redirectedTo != null && path.matches() ? path.group(1) : source.repository()) + ":"
                + actions;
    }

    private static String form(String service, String scope) {
        return (service == null ? "" : "service=" + escaped(service) + "&") + "scope=" + escaped(scope);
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
