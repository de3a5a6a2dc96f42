package dev.stardust.chunk.http;

import java.io.IOException;
import java.net.HttpRetryException;
import java.net.HttpURLConnection;
import java.net.InetAddress;
import java.net.Proxy;
import java.net.URI;
import java.net.http.HttpClient;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;

/**
 * Opens connections as {@code HTTPS_PROXY}, {@code HTTP_PROXY} and {@code NO_PROXY} direct, by the rules of Docker: upper case wins
 * over lower case, and loopback is always direct.
 */
public final class Proxies {
    /** Identifies Stardust in every request. */
    public static final String USER_AGENT = "stardust";

    /** Ignores the environment. */
    public static final Proxies NONE = new Proxies(Map.of());

    private final Map<String, String> environment;
    private final Map<String, HttpProxy> parsed = new HashMap<>();

    static {
        configureJdk();
    }

    /** Sets the method, headers and timeouts of a request before it connects. */
    @FunctionalInterface
    public interface Request {
        void configure(HttpURLConnection http) throws IOException;
    }

    public Proxies(Map<String, String> environment) {
        this.environment = environment;
    }

    /** Must run before the process creates its first {@code HttpURLConnection}, which reads these properties once. */
    public static void configureJdk() {
        // By default the JDK sends no password when it opens a tunnel.
        System.getProperties().putIfAbsent("jdk.http.auth.tunneling.disabledSchemes", "");
        // It also takes a 407 from the server inside a tunnel for the proxy's, and would send the password there.
        System.getProperties().putIfAbsent("jdk.http.auth.proxying.disabledSchemes", "Basic,Digest,NTLM");
    }

    /** Returns the address if the host is an IP address, without any lookup. */
    public static Optional<InetAddress> literalAddress(String host) {
        return NoProxy.literal(host);
    }

    static boolean isTls(URI target) {
        return "https".equalsIgnoreCase(target.getScheme());
    }

    /** Returns the spelling in which the variable is set, or null. */
    private String spelling(String name) {
        for (String each : new String[] {name, name.toLowerCase(Locale.ROOT)}) {
            if (!environment.getOrDefault(each, "").isBlank()) {
                return each;
            }
        }
        return null;
    }

    private String variableFor(URI target) {
        return spelling(isTls(target) ? "HTTPS_PROXY" : "HTTP_PROXY");
    }

    /** Returns whether requests to this URL go through a proxy, which then resolves the host's name. */
    public boolean isProxied(URI target) {
        if (variableFor(target) == null || target.getHost() == null) {
            return false;
        }
        String exceptions = spelling("NO_PROXY");
        int port = target.getPort() >= 0 ? target.getPort() : isTls(target) ? 443 : 80;
        return !NoProxy.matches(exceptions == null ? "" : environment.get(exceptions), target.getHost(), port);
    }

    private synchronized HttpProxy proxyFor(URI target) throws ConnectionSetupException {
        String variable = variableFor(target);
        if (!parsed.containsKey(variable)) {
            parsed.put(
                    variable, new HttpProxy(variable, environment.get(variable).strip()));
        }
        return parsed.get(variable);
    }

    /**
     * Connects; the caller then writes the body, if any, and asks for the {@link #status}.
     *
     * @throws ConnectionSetupException if the proxy is the cause of a failure
     */
    public HttpURLConnection connect(URI target, Request given) throws IOException {
        Request request = http -> {
            // CDNs block Java's default as a bot.
            http.setRequestProperty("User-Agent", USER_AGENT);
            given.configure(http);
        };
        if (isProxied(target)) {
            return proxyFor(target).connect(target, request);
        }
        // Without a variable, the JVM's own proxy properties apply.
        HttpURLConnection http = (HttpURLConnection)
                (variableFor(target) == null
                        ? target.toURL().openConnection()
                        : target.toURL().openConnection(Proxy.NO_PROXY));
        request.configure(http);
        http.connect();
        return http;
    }

    /** Makes a client for one server use that server's proxy. */
    public void configure(HttpClient.Builder client, URI target) throws ConnectionSetupException {
        if (isProxied(target)) {
            proxyFor(target).configure(client);
        } else if (variableFor(target) != null) {
            client.proxy(HttpClient.Builder.NO_PROXY);
        }
    }

    /** Returns the status of the response, or fails if the proxy answered in the server's place to ask for credentials. */
    public int status(URI target, HttpURLConnection http) throws IOException {
        int status;
        try {
            status = http.getResponseCode();
        } catch (HttpRetryException e) {
            status = e.responseCode(); // The JDK would have to send a streamed body again.
        }
        if (status == HttpURLConnection.HTTP_PROXY_AUTH && !isTls(target) && isProxied(target)) {
            throw proxyFor(target).unauthorized();
        }
        return status;
    }
}
