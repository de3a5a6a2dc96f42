package dev.stardust.chunk.http;

import java.io.IOException;
import java.net.Authenticator;
import java.net.HttpURLConnection;
import java.net.InetSocketAddress;
import java.net.PasswordAuthentication;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.URI;
import java.net.URLDecoder;
import java.net.UnknownHostException;
import java.net.http.HttpClient;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLException;

/** The proxy that one environment variable names. No message contains its credentials. */
final class HttpProxy {
    /** Not parsed as a URI, because passwords often contain unescaped characters. */
    private static final Pattern FORM = Pattern.compile("(?i)(?:http://|(?![a-z0-9]+://))(?:([^:]*)(?::(.*))?@)?"
            + "(\\[[0-9a-f:]+]|[a-z0-9._-]+)(?::([0-9]{1,5}))?/?");

    private static final int DEFAULT_PORT = 80;
    private static final int MAX_PORT = 65_535;

    private final String variable;
    private final InetSocketAddress address;
    private final String user;
    private final String password;

    /** Set while this thread opens a tunnel, until the credentials are used: the JDK would try wrong ones 20 times. */
    @SuppressWarnings("ThreadLocalUsage") // The JDK caches credentials and connections per authenticator.
    private final ThreadLocal<Boolean> mayAuthenticate = new ThreadLocal<>();

    private final Authenticator tunnels = new Authenticator() {
        @Override
        protected PasswordAuthentication getPasswordAuthentication() {
            boolean allowed = getRequestorType() == RequestorType.PROXY && mayAuthenticate.get() != null;
            mayAuthenticate.remove();
            return allowed ? new PasswordAuthentication(user, password.toCharArray()) : null;
        }
    };

    HttpProxy(String variable, String value) throws ConnectionSetupException {
        this.variable = variable;
        Matcher parts = FORM.matcher(value);
        int port = !parts.matches() ? 0 : parts.group(4) == null ? DEFAULT_PORT : Integer.parseInt(parts.group(4));
        if (port < 1 || port > MAX_PORT) {
            throw new ConnectionSetupException(
                    variable
                            + " must have the form http://[USER:PASSWORD@]HOST[:PORT]; SOCKS proxies and TLS to the proxy"
                            + " are not supported. Correct the variable, or add the host to NO_PROXY",
                    null);
        }
        address = InetSocketAddress.createUnresolved(parts.group(3), port);
        user = parts.group(1) == null ? null : decoded(parts.group(1));
        password = parts.group(2) == null ? "" : decoded(parts.group(2));
    }

    private static String decoded(String text) {
        return URLDecoder.decode(
                text.replace("+", "%2B").replaceAll("%(?!\\p{XDigit}{2})", "%25"), StandardCharsets.UTF_8);
    }

    HttpURLConnection connect(URI target, Proxies.Request request) throws IOException {
        HttpURLConnection http = (HttpURLConnection) target.toURL().openConnection(new Proxy(Proxy.Type.HTTP, address));
        request.configure(http);
        if (user != null && Proxies.isTls(target)) {
            // A header would travel through the tunnel, to the server.
            http.setAuthenticator(tunnels);
            mayAuthenticate.set(true);
        } else if (user != null) {
            byte[] both = (user + ":" + password).getBytes(StandardCharsets.UTF_8);
            http.setRequestProperty(
                    "Proxy-Authorization", "Basic " + Base64.getEncoder().encodeToString(both));
        }
        try {
            http.connect();
            return http;
        } catch (SSLException e) {
            throw e;
        } catch (IOException e) {
            throw failure(target, e);
        } finally {
            mayAuthenticate.remove();
        }
    }

    void configure(HttpClient.Builder client) {
        client.proxy(ProxySelector.of(address));
        if (user != null) {
            client.authenticator(new Authenticator() {
                @Override
                protected PasswordAuthentication getPasswordAuthentication() {
                    return getRequestorType() == RequestorType.PROXY
                            ? new PasswordAuthentication(user, password.toCharArray())
                            : null;
                }
            });
        }
    }

    private ConnectionSetupException failure(URI target, IOException e) {
        String why = e instanceof UnknownHostException ? "its name is unknown" : String.valueOf(e.getMessage());
        if (why.matches("(?s).*HTTP/\\S+ 407.*")) {
            return unauthorized();
        }
        return new ConnectionSetupException(
                "the connection through " + this + " failed (" + why + "). Check the proxy, or add " + target.getHost()
                        + " to NO_PROXY",
                e,
                !why.matches("(?s).*HTTP/\\S+ 4(?!08|29).*"));
    }

    ConnectionSetupException unauthorized() {
        return new ConnectionSetupException(
                this + (user == null ? " requires credentials" : " rejected the credentials") + " (HTTP 407). Set "
                        + variable + " to http://USER:PASSWORD@" + address.getHostString() + ":" + address.getPort(),
                null);
    }

    @Override
    public String toString() {
        return "the proxy " + address.getHostString() + ":" + address.getPort() + " from " + variable;
    }
}
