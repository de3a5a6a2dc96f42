package dev.stardust.ops.cli.node;

import dev.stardust.cluster.security.JoinToken;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Nodes;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The cluster that {@code up --join} names.
 *
 * @param token a join token, or the API token of a cluster on this machine or without TLS
 */
record JoinTarget(InetAddress host, int port, String token) {
    private static final Pattern ADDRESS = Pattern.compile("([\\w.-]+)(?::([0-9]{1,5}))?");
    private static final int DEFAULT_PORT = 7700;
    private static final int MAX_PORT = 65_535;
    private static final int MAX_TOKEN_BYTES = 4096;

    static JoinTarget parse(String member, String token, String tokenFile) {
        Matcher address = ADDRESS.matcher(member);
        int port =
                !address.matches() ? 0 : address.group(2) == null ? DEFAULT_PORT : Integer.parseInt(address.group(2));
        if (port < 1 || port > MAX_PORT) {
            throw new CliException(CliException.USAGE, "--join must be HOST or HOST:PORT, not '" + member + "'");
        }
        String secret = (token != null ? token : tokenFile != null ? read(tokenFile) : "").strip();
        if ((token != null && tokenFile != null) || !secret.matches("[ -~]+")) {
            throw new CliException(
                    CliException.USAGE,
                    "--join needs one token, from either --token or --token-file: run 'stardust up' on "
                            + address.group(1) + " to print the whole command");
        }
        try {
            return new JoinTarget(InetAddress.getByName(address.group(1)), port, secret);
        } catch (UnknownHostException e) {
            throw new CliException(
                    CliException.REFUSED, "cannot resolve the host name in --join " + member + ": use its IP address");
        }
    }

    private static String read(String file) {
        try (InputStream in = Files.newInputStream(Path.of(file))) {
            return new String(in.readNBytes(MAX_TOKEN_BYTES), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new CliException(
                    CliException.REFUSED, "cannot read --token-file " + file + ": check its path and permissions");
        }
    }

    String address() {
        return host.getHostAddress() + ":" + port;
    }

    boolean hasJoinToken() {
        return token.startsWith("sdj1.");
    }

    /** Whether the local node is in this cluster. Needs no quorum. */
    boolean isClusterOf(ApiClient local, Path localToken) throws IOException {
        if (hasJoinToken()) {
            Clusters.Standing standing = local.ask(Clusters.STANDING, null);
            if (standing.tls().equals(TlsStage.PLAIN.label())) {
                return false;
            }
            if (standing.authority() != null) {
                return token.contains(standing.authority());
            }
            String own = local.ask(Clusters.TOKEN, new Clusters.Lifetime(null)).token();
            return token.contains(JoinToken.parse(own).authority());
        }
        String cluster = local.ask(Nodes.SELF, null).cluster();
        try {
            return cluster.equals(
                    new ApiClient(address(), token).ask(Nodes.SELF, null).cluster());
        } catch (CliException e) {
            // After a power failure, this node may start before the target.
            return e.isConnectionFailure()
                    && token.equals(Files.readString(localToken).strip());
        }
    }
}
