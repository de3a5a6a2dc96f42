package dev.stardust.ops.apiclient;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chunk.http.ConnectionSetupException;
import dev.stardust.chunk.http.Proxies;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.cluster.security.NamedToken;
import dev.stardust.ops.client.http.HttpTransport;
import dev.stardust.ops.client.http.HttpTransport.Request;
import dev.stardust.ops.client.http.HttpTransport.Response;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.PlainBytes;
import java.io.IOException;
import java.net.ConnectException;
import java.net.HttpURLConnection;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import org.apache.commons.codec.digest.HmacAlgorithms;
import org.apache.commons.codec.digest.HmacUtils;

/** Calls the operations of a node's HTTP API, for the CLI and for other nodes. */
public final class ApiClient {
    public static final ObjectMapper JSON = Api.JSON;
    /** Fallback message: the JDK does not expose the body of a 401 response to a request that had a body. */
    private static final String WRONG_TOKEN =
            "wrong or missing API token: pass the node's token file with --token-file or" + " STARDUST_TOKEN_FILE";

    /** Other codes come from caching proxies. */
    private static final Pattern WARNING = Pattern.compile("299 - \"([^\"]*)\"");

    /** Tests raise this for nodes in a lab machine, whose clock runs slower than the command's. */
    private static final int READ_TIMEOUT_MS = Integer.getInteger("stardust.read.timeout.ms", 120_000);

    private static final int JSON_BYTES = 64 << 10;
    private static final int PLAIN_BYTES = 1 << 20;

    private final String address;
    private volatile String token;
    private volatile HttpTransport transport;
    private final Proxies proxies;
    private final Consumer<String> warnings;

    private volatile Supplier<String> tokenSource = () -> token;
    private volatile Runnable beforeRequest = () -> {};

    private volatile Runnable beforeChanges = () -> {};

    /** Set once the node has sent a binary response, which shows that it also accepts binary requests. */
    private volatile boolean takesPlain;

    private record ProxyConnector(Proxies proxies) implements HttpTransport.Connector {
        @Override
        public HttpURLConnection connect(URI url, HttpTransport.Setup setup) throws IOException {
            return proxies.connect(url, setup::apply);
        }

        @Override
        public int status(URI url, HttpURLConnection http) throws IOException {
            return proxies.status(url, http);
        }
    }

    /**
     * Creates a client without TLS.
     *
     * @param address the node's host:port
     * @param token the API token, empty for none
     */
    public ApiClient(String address, String token) {
        this(address, token, null);
    }

    /** Creates a client that verifies the node with {@code tls}, or uses plain HTTP if {@code tls} is null. */
    public ApiClient(String address, String token, SSLContext tls) {
        this(address, token, tls, Proxies.NONE, warning -> {});
    }

    /**
     * The command line's client. Nodes connect to each other directly, as their other protocols must.
     *
     * @param warnings receives the text of each warning in a response
     */
    public ApiClient(String address, String token, SSLContext tls, Proxies proxies, Consumer<String> warnings) {
        this.warnings = warnings;
        this.proxies = proxies;
        transport = new HttpTransport(
                address, tls == null ? null : tls.getSocketFactory(), false, new ProxyConnector(proxies));
        this.address = address;
        this.token = token;
    }

    /**
     * Makes the client read its token again when the node rejects it, because the root token may have been rotated.
     */
    public ApiClient rereading(Supplier<String> source) {
        tokenSource = source;
        return this;
    }

    /** Makes the client check the name in the node's certificate, because its CA also signs others. */
    public ApiClient verifyingName() {
        transport = new HttpTransport(address, transport.tls(), true, transport.connector());
        return this;
    }

    /** Makes the client run {@code check} before each request. The check may block or throw. */
    public ApiClient checkingBeforeRequests(Runnable check) {
        beforeRequest = check;
        return this;
    }

    /** Makes the client run {@code check} before its first request that changes something. */
    public void checkBeforeChanges(Runnable check) {
        beforeChanges = check;
    }

    private void checkOnce() {
        beforeChanges.run();
        beforeChanges = () -> {};
    }

    public boolean hasNamedToken() {
        return NamedToken.parse(token).isPresent();
    }

    /** Returns a hash of the text, in hex, that only the holders of this client's token can compute. */
    public String keyedHash(String text) {
        return new HmacUtils(HmacAlgorithms.HMAC_SHA_256, "hash:" + token).hmacHex(text);
    }

    /** The node's host:port. */
    public String address() {
        return address;
    }

    /**
     * Calls a synchronous operation and returns its response.
     *
     * @param body the request body, or null
     * @param words the values of the path parameters, in order
     */
    public <Q, A> A ask(Operation<Q, A> operation, Q body, String... words) {
        return askWith("", operation, body, words);
    }

    /** Like {@link #ask}, with a query string. */
    public <Q, A> A askWith(String query, Operation<Q, A> operation, Q body, String... words) {
        return read(tree(operation, body, query, words), operation.answer());
    }

    /** Returns the raw JSON response. For a long-running operation, the response identifies the job. */
    public <Q> JsonNode tree(Operation<Q, ?> operation, Q body, String query, String... words) {
        String path = operation.path();
        if (operation.audited()) {
            checkOnce();
        }
        for (String word : words) {
            if (word.isEmpty() && path.contains("{")) { // The path would name the whole collection.
                throw new CliException(
                        CliException.NOT_FOUND,
                        "a name or id is empty: check the arguments, and any shell variables in them");
            }
            path = path.replaceFirst("\\{\\w+}", Matcher.quoteReplacement(escape(word)));
        }
        path += query.isEmpty() ? "" : "?" + query;
        Map<String, String> headers = new HashMap<>();
        if (PlainBytes.fieldOf(operation.answer()) != null) {
            headers.put("Accept", PlainBytes.TYPE);
        }
        byte[] bytes = null;
        PlainBytes plain = takesPlain && body != null ? PlainBytes.of(body).orElse(null) : null;
        if (plain != null) {
            headers.put("Content-Type", PlainBytes.TYPE);
            headers.put(PlainBytes.HEADER, plain.rest());
            bytes = plain.bytes();
        } else if (operation.method().equals("POST")) {
            headers.put("Content-Type", body instanceof byte[] ? PlainBytes.TYPE : "application/json");
            bytes = bytes(body == null ? Map.of() : body);
        }
        PlainBytes answer = request(operation.method(), path, bytes, headers);
        if (answer.rest() == null) {
            return json(answer.bytes());
        }
        takesPlain = true;
        try {
            return answer.joined(operation.answer());
        } catch (IOException e) {
            throw new CliException(CliException.INTERNAL, "cannot parse the node's response: " + e.getMessage());
        }
    }

    /** The payload limit per request in bytes. It is higher for binary requests. */
    public int maxPayloadBytes() {
        return takesPlain ? PLAIN_BYTES : JSON_BYTES;
    }

    public static <A> A read(JsonNode answer, Class<A> type) {
        try {
            return JSON.treeToValue(answer, type);
        } catch (IOException e) {
            throw new CliException(CliException.INTERNAL, "cannot parse the node's response: " + e.getMessage());
        }
    }

    /** GET of a path below {@code /v1}. */
    public JsonNode get(String path) {
        return json(request("GET", path, null, Map.of()).bytes());
    }

    /** POST of a JSON body. */
    public JsonNode post(String path, Object body) {
        return json(request("POST", path, bytes(body), Map.of("Content-Type", "application/json"))
                .bytes());
    }

    /** POST of a text, with headers. */
    public JsonNode postText(String path, String body, Map<String, String> headers) {
        checkOnce();
        return json(request("POST", path, body.getBytes(StandardCharsets.UTF_8), headers)
                .bytes());
    }

    /** DELETE of a path. */
    public JsonNode delete(String path) {
        return json(request("DELETE", path, null, Map.of()).bytes());
    }

    /** GET of bytes. */
    public byte[] getBytes(String path) {
        return request("GET", path, null, Map.of()).bytes();
    }

    /** A path segment or query value, escaped. */
    public static String escape(String text) {
        return HttpTransport.escape(text);
    }

    private static byte[] bytes(Object body) {
        if (body instanceof byte[] raw) {
            return raw;
        }
        try {
            return JSON.writeValueAsBytes(body);
        } catch (IOException e) {
            throw new IllegalArgumentException(e);
        }
    }

    private static JsonNode json(byte[] body) {
        try {
            return JSON.readTree(body.length == 0 ? "{}".getBytes(StandardCharsets.UTF_8) : body);
        } catch (IOException e) {
            throw new CliException(CliException.INTERNAL, "the node's response is not valid JSON: " + e.getMessage());
        }
    }

    /** Sends one request. Returns the response body and, for a binary response, the JSON fields from its header. */
    private PlainBytes request(String method, String path, byte[] body, Map<String, String> headers) {
        String sent = token;
        try {
            return send(method, path, body, headers);
        } catch (CliException e) {
            token = e.is(ErrorDetail.Kind.TOKEN_REJECTED) ? tokenSource.get() : token;
            if (!e.is(ErrorDetail.Kind.TOKEN_REJECTED) || token.equals(sent)) {
                throw e;
            }
            return send(method, path, body, headers);
        }
    }

    private PlainBytes send(String method, String path, byte[] body, Map<String, String> headers) {
        beforeRequest.run();
        try {
            Response response = transport.send(new Request(method, path, headers, body), token, READ_TIMEOUT_MS);
            requireNoProxyFailure(response);
            reportWarnings(response);
            if (response.status() >= 400) {
                throw failure(response.status(), response.body());
            }
            return new PlainBytes(response.body(), response.header(PlainBytes.HEADER));
        } catch (ConnectException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "no node answers at " + address + ": start one with 'stardust up', or choose another with --node",
                    e,
                    ErrorDetail.Kind.NO_LISTENER.detail());
        } catch (ConnectionSetupException e) {
            throw new CliException(
                    CliException.REFUSED, "cannot reach the node at " + address + ": " + e.getMessage(), e);
        } catch (SSLException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "the TLS handshake with the node at " + address + " failed" + explanation(e),
                    e,
                    ErrorDetail.Kind.TLS_HANDSHAKE.detail());
        } catch (UnknownHostException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot resolve the host name in " + address + ": check --node",
                    null,
                    ErrorDetail.Kind.UNKNOWN_HOST.detail());
        } catch (SocketTimeoutException e) {
            throw new CliException(
                    CliException.TIMEOUT, "the node at " + address + " did not respond in time: check its log", e);
        } catch (IOException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "lost the connection to the node at " + address + ": " + e.getMessage() + "; try again",
                    e);
        }
    }

    private void requireNoProxyFailure(Response response) {
        int status = response.status();
        if (status <= HttpURLConnection.HTTP_INTERNAL_ERROR || transport.tls() != null || response.isJson()) {
            return;
        }
        URI url = URI.create(transport.origin());
        if (proxies.isProxied(url)) {
            throw new CliException(
                    CliException.REFUSED,
                    "the proxy in HTTP_PROXY cannot reach the node at " + address + " (HTTP " + status
                            + "). Check the node, or add " + url.getHost() + " to NO_PROXY",
                    new IOException("HTTP " + status)); // Uploads retry failures that have such a cause.
        }
    }

    /** Reads the headers, because arrays and binary responses have no field for warnings. */
    private void reportWarnings(Response response) {
        for (String header : response.values("Warning")) {
            WARNING.matcher(header).results().forEach(warning -> warnings.accept(warning.group(1)));
        }
    }

    private CliException failure(int status, byte[] body) {
        try {
            JsonNode error = JSON.readTree(body);
            if (error != null && error.hasNonNull("message")) {
                return status == HttpURLConnection.HTTP_UNAUTHORIZED
                        ? CliException.ofRejectedToken(error.get("message").asText())
                        : CliException.of(error);
            }
        } catch (IOException e) {
            // Not a Stardust error body, so report the HTTP status.
        }
        if (status == HttpURLConnection.HTTP_UNAUTHORIZED) {
            return CliException.ofRejectedToken(
                    NamedToken.parse(token).map(NamedToken::whyRejected).orElse(WRONG_TOKEN));
        }
        return new CliException(
                CliException.INTERNAL, "HTTP " + status + ": " + new String(body, StandardCharsets.UTF_8).strip());
    }

    /** Returns the address for a browser, or empty if no browser would accept the node's certificate. */
    public Optional<String> browserOrigin() {
        return transport.tls() == null || transport.verifiesName() ? Optional.of(transport.origin()) : Optional.empty();
    }

    /** Opens a direct TLS connection to a node with the cluster's own certificate. */
    public Socket connectTls() throws IOException {
        int colon = address.lastIndexOf(':');
        Socket socket = transport.tls().createSocket();
        try {
            socket.connect(
                    new InetSocketAddress(address.substring(0, colon), Integer.parseInt(address.substring(colon + 1))),
                    HttpTransport.CONNECT_TIMEOUT_MS);
            socket.setTcpNoDelay(true);
            return socket;
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    private static String explanation(SSLException failure) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof CertPathBuilderException || cause instanceof CertPathValidatorException) {
                return ": this machine does not trust the node's certificate. The node belongs to another cluster, a"
                        + " clock is wrong, or the cluster's CA was rotated twice or over 30 days ago. Run 'stardust"
                        + " login' again, or copy a node's authority.pem next to your token file";
            }
        }
        return " (" + failure.getMessage() + "): the node does not use TLS, or the authority.pem next to your token"
                + " file belongs to another cluster. After a rotation of the CA, run 'stardust login' again";
    }
}
