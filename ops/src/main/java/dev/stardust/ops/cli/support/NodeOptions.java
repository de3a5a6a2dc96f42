package dev.stardust.ops.cli.support;

import dev.stardust.chunk.http.Proxies;
import dev.stardust.cluster.security.Trust;
import dev.stardust.cluster.text.EncodedText;
import dev.stardust.cluster.text.TextEncodingException;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.apiclient.SocketOwners;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.DataDirectory;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.setup.HostAddresses;
import dev.stardust.ops.setup.launch.NodeAddressFile;
import dev.stardust.ops.setup.launch.TokenFile;
import dev.stardust.ops.upgrade.OldApi;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.stream.Stream;
import picocli.CommandLine.Option;

/**
 * Options that select the node and the API token. Flags take precedence over environment variables, then the current
 * context and local defaults apply.
 */
public final class NodeOptions {
    private static final String HTTPS = "https://";
    private static final String HTTP = "http://";
    private static final Path HOST_NAME = Path.of("/proc/sys/kernel/hostname");

    @Option(
            names = "--node",
            paramLabel = "HOST:PORT",
            description =
                    "Connect to this node (default: $STARDUST_NODE, else that of the current context). The prefix http:// allows plain text to another machine if there is no authority.pem.")
    private String node;

    @Option(
            names = "--token-file",
            paramLabel = "FILE",
            description = "Read the API token from this file (default: $STARDUST_TOKEN_FILE, else 'token' in the data"
                    + " directory).")
    private Path tokenFile;

    private final Set<String> printedWarnings = ConcurrentHashMap.newKeySet();

    /** Whether the token file is that of a context, whose node may have the operator's own certificate. */
    private boolean ofContext;

    NodeOptions() {}

    public NodeOptions(String node, Path tokenFile) {
        this.node = node;
        this.tokenFile = tokenFile;
    }

    public static NodeOptions ofContext(String address, Path directory) {
        NodeOptions options = new NodeOptions(HTTPS + address, directory.resolve("token"));
        options.ofContext = true;
        return options;
    }

    public static boolean isSetByVariables() {
        return Stream.of("STARDUST_NODE", "STARDUST_TOKEN_FILE", "STARDUST_DATA")
                .anyMatch(name -> CliContext.current().variable(name) != null);
    }

    /** Returns the directory of the context that applies, if any. */
    private Optional<Path> context() {
        return hasOptions() || isSetByVariables()
                ? Optional.empty()
                : Optional.of(Contexts.current())
                        .filter(name -> !name.equals(Contexts.LOCAL))
                        .map(Contexts::existing);
    }

    /** Whether commands without options use this node and token. */
    public static boolean defaultsTo(String address, Path tokenFile) {
        return (isSetByVariables() || Contexts.current().equals(Contexts.LOCAL))
                && new NodeOptions().defaultNode().equals(address)
                && defaultTokenFile().toAbsolutePath().normalize().equals(tokenFile.normalize());
    }

    public boolean hasOptions() {
        return node != null || tokenFile != null;
    }

    /** Returns the token file's directory if that is the data directory of the selected node. */
    public Optional<Path> dataDirectory() {
        Path directory = (tokenFile != null ? tokenFile : defaultTokenFile())
                .toAbsolutePath()
                .getParent();
        String address = withoutScheme(node != null ? node : defaultNode());
        return Optional.ofNullable(directory)
                .filter(data -> Files.exists(DataLayout.settings(data))
                        && NodeAddressFile.read(data).equals(address));
    }

    /** Returns the options as they can be passed to another command, in any working directory. */
    public List<String> arguments() {
        List<String> arguments = new ArrayList<>();
        if (node != null) {
            arguments.add("--node=" + node);
        }
        if (tokenFile != null) {
            arguments.add("--token-file=" + tokenFile.toAbsolutePath());
        }
        return arguments;
    }

    private static String withoutScheme(String node) {
        return node.replaceFirst("^https?://", "");
    }

    /**
     * Returns the options for another node of the same cluster.
     *
     * @param plain whether the cluster runs without TLS, so that its nodes send the token in plain text themselves
     */
    public NodeOptions at(String address, boolean plain) {
        return context()
                .map(directory -> ofContext(address, directory))
                .orElseGet(() -> new NodeOptions(plain ? HTTP + address : address, tokenFile));
    }

    private String defaultNode() {
        String named = CliContext.current().variable("STARDUST_NODE");
        if (named != null) {
            return named;
        }
        // Another token probably belongs to another node than that of the default data directory.
        boolean otherToken = tokenFile != null || CliContext.current().variable("STARDUST_TOKEN_FILE") != null;
        return otherToken ? NodeAddressFile.DEFAULT : NodeAddressFile.read(DataDirectory.defaultPath());
    }

    public ApiClient client() {
        ApiClient client = newClient();
        client.checkBeforeChanges(() -> OldApi.requireCurrent(client));
        // A killed or suspended command sends nothing.
        CliContext.current().launcher().ifPresent(launcher -> client.checkingBeforeRequests(launcher::ping));
        return client;
    }

    private ApiClient newClient() {
        Optional<Path> context = context();
        if (context.isPresent()) {
            return ofContext(Contexts.read(context.get().resolve("node")), context.get())
                    .newClient();
        }
        String named = node != null ? node : defaultNode();
        boolean asked = named.startsWith(HTTPS);
        String address = withoutScheme(named);
        int colon = address.lastIndexOf(':');
        if (colon <= 0 || !address.substring(colon + 1).matches("[0-9]{1,5}")) {
            throw new CliException(CliException.USAGE, "--node must be HOST:PORT, not '" + address + "'");
        }
        Path authority = (tokenFile != null ? tokenFile : defaultTokenFile()).resolveSibling(TokenFile.AUTHORITY);
        try {
            String host = address.substring(0, colon);
            Proxies proxies = namesThisMachine(host, HOST_NAME)
                    ? Proxies.NONE
                    : new Proxies(CliContext.current().environment());
            boolean remote = !asked && (usesProxy(proxies, address) || !isHere(host));
            // Local connections skip TLS, whose handshake doubles the run time of a command.
            boolean tls = asked
                    || (Files.exists(authority)
                            && (remote
                                    || hasForeignListener(Integer.parseInt(address.substring(colon + 1)), authority)));
            if (remote && !tls && !named.startsWith(HTTP)) {
                throw new CliException(
                        CliException.REFUSED,
                        "cannot send the token to " + address + " in plain text: run 'stardust login " + address
                                + "', or copy authority.pem from a node's data directory to " + authority
                                + ". For a cluster without TLS, use --node " + HTTP + address);
            }
            if (ofContext && Files.notExists(authority)) {
                Path own = authority.resolveSibling(Contexts.OWN_CA);
                return new ApiClient(
                                address,
                                token(),
                                Files.exists(own) ? Trust.of(own) : Trust.systemAnd(List.of()),
                                proxies,
                                this::warn)
                        .verifyingName();
            }
            return new ApiClient(address, token(), tls ? Trust.of(authority) : null, proxies, this::warn)
                    .rereading(tokenSource());
        } catch (NoSuchFileException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "TLS needs the cluster's CA certificate at " + authority
                            + ": copy it from a node's data directory");
        } catch (UnknownHostException e) {
            throw new CliException(
                    CliException.REFUSED, "cannot resolve the host name in " + address + ": check --node");
        } catch (IOException e) {
            throw new CliException(CliException.REFUSED, "cannot set up TLS for " + address + ": " + e.getMessage());
        }
    }

    /** Prints each warning once, because a command may repeat a request many times. */
    private void warn(String warning) {
        if (printedWarnings.add(warning)) {
            CliContext.current().err().println("warning: the node reports: " + Printable.of(warning));
        }
    }

    /** Decides without a DNS lookup, which may not work behind a proxy. The token for a local node must not reach the proxy. */
    static boolean namesThisMachine(String host, Path hostName) throws IOException {
        return Proxies.literalAddress(host).isPresent()
                ? isHere(host)
                : Files.isReadable(hostName)
                        && Files.readAllLines(hostName).stream().anyMatch(host::equalsIgnoreCase);
    }

    private static boolean usesProxy(Proxies proxies, String address) {
        return proxies.isProxied(URI.create(HTTPS + address)) || proxies.isProxied(URI.create(HTTP + address));
    }

    private static boolean hasForeignListener(int port, Path authority) throws IOException {
        return SocketOwners.areKnown()
                && SocketOwners.hasForeignListener(port, (Integer) Files.getAttribute(authority, "unix:uid"));
    }

    private static boolean isHere(String host) throws IOException {
        return HostAddresses.isOwn(InetAddress.getByName(host));
    }

    /** Whether a node is configured, listens on the default port, or has ever used the default data directory. */
    public boolean isKnown() {
        return node != null
                || tokenFile != null
                || CliContext.current().variable("STARDUST_NODE") != null
                || CliContext.current().variable("STARDUST_TOKEN_FILE") != null
                || context().isPresent()
                || !Files.notExists(defaultTokenFile())
                || listens();
    }

    private boolean listens() {
        try {
            client().ask(Nodes.SELF, null);
            return true;
        } catch (CliException e) {
            return !(e.getCause() instanceof ConnectException);
        }
    }

    private String token() {
        return tokenSource().get();
    }

    private Supplier<String> tokenSource() {
        Path file = tokenFile != null ? tokenFile : defaultTokenFile();
        return () -> token(file);
    }

    private static String token(Path file) {
        try {
            return Files.exists(file) ? EncodedText.read(file).strip() : "";
        } catch (TextEncodingException e) {
            throw new CliException(CliException.REFUSED, "the token file " + e.getMessage());
        } catch (IOException e) {
            throw new CliException(CliException.REFUSED, "cannot read the token file " + file + ": " + e.getMessage());
        }
    }

    private static Path defaultTokenFile() {
        String named = CliContext.current().variable("STARDUST_TOKEN_FILE");
        return named != null ? CliContext.current().path(named) : DataLayout.token(DataDirectory.defaultPath());
    }
}
