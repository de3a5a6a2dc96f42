package dev.stardust.ops.cli.access;

import dev.stardust.chunk.http.Proxies;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.cluster.security.NamedToken;
import dev.stardust.cluster.security.Trust;
import dev.stardust.cluster.text.EncodedText;
import dev.stardust.cluster.text.TextEncodingException;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.Contexts;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.ops.setup.launch.TokenFile;
import java.io.Console;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "login",
        mixinStandardHelpOptions = true,
        description = {
            "Store a token for a cluster, and use that cluster from now on.",
            "The token is read from standard input, or from a prompt on a terminal. It is sent only after the node is verified."
        },
        footer = {"stardust login node-1.example.org", "stardust login --name prod --fingerprint FINGERPRINT 10.0.0.1"})
public final class LoginCommand implements Callable<Integer> {
    private static final int MAX_TOKEN_BYTES = 4_096;

    @Parameters(paramLabel = "HOST[:PORT]", description = "A node of the cluster (default port: 7700).")
    private String host;

    @Option(names = "--name", paramLabel = "NAME", description = "Name the context (default: the host).")
    private String name;

    @Option(
            names = "--fingerprint",
            paramLabel = "HEX",
            description =
                    "Trust the cluster's CA if it has this fingerprint, which 'token create' prints (default: ask, unless this machine trusts the node's certificate).")
    private String fingerprint;

    @Option(
            names = "--ca-file",
            paramLabel = "FILE",
            description = "Trust the CA in FILE, which has signed the API's own certificate.")
    private Path caFile;

    @Override
    public Integer call() throws IOException, GeneralSecurityException {
        CliContext context = CliContext.current();
        context.requirePlainJvm(); // The prompts need the caller's terminal.
        String plain = host.replaceFirst("^https://", "").replaceFirst("/$", "");
        if (!plain.matches("[A-Za-z0-9._-]+(:[0-9]{1,5})?")) {
            throw new CliException(CliException.USAGE, "expected HOST or HOST:PORT, not '" + Printable.of(host) + "'");
        }
        String address = plain.contains(":") ? plain : plain + ":7700";
        String chosen = name != null ? name : plain.replace(':', '-');
        Path directory = Contexts.directory(chosen);
        Path trial = Files.createTempDirectory("stardust-login-");
        try {
            storeTrust(address, trial);
            String token = readToken(directory, address);
            TokenFile.replace(trial.resolve("token"), token);
            Tokens.Token self = verify(address, trial, token);
            for (String file : List.of(TokenFile.AUTHORITY, Contexts.OWN_CA, "token")) {
                if (Files.exists(trial.resolve(file))) {
                    TokenFile.replace(directory.resolve(file), Files.readString(trial.resolve(file)));
                } else {
                    Files.deleteIfExists(directory.resolve(file));
                }
            }
            TokenFile.replace(directory.resolve("node"), address);
            Contexts.use(chosen);
            context.out()
                    .println("logged in to " + address + " as " + self.name() + " (" + self.role()
                            + "); the current context is " + chosen);
        } finally {
            TemporaryDirectory.remove(trial);
        }
        if (NodeOptions.isSetByVariables()) {
            context.err()
                    .println(
                            "warning: STARDUST_NODE, STARDUST_TOKEN_FILE and STARDUST_DATA take precedence over the context: unset them");
        }
        return 0;
    }

    /** The node's advice for a wrong root token is about token files, which this command does not read. */
    private static Tokens.Token verify(String address, Path directory, String token) {
        try {
            return NodeOptions.ofContext(address, directory).client().ask(Tokens.SELF, null);
        } catch (CliException e) {
            if (!e.is(ErrorDetail.Kind.TOKEN_REJECTED)
                    || NamedToken.parse(token).isPresent()) {
                throw e;
            }
            throw CliException.ofRejectedToken("cannot log in to " + address
                    + ": the token is wrong or incomplete. Enter the whole token that 'stardust token create' printed,"
                    + " which starts with 'sdt1.'");
        }
    }

    /** Writes the certificate that verifies the node, unless this machine's own authorities do. */
    private void storeTrust(String address, Path directory) throws IOException, GeneralSecurityException {
        if (caFile != null) {
            Files.writeString(directory.resolve(Contexts.OWN_CA), pem(Trust.certificates(caFile)));
            return;
        }
        if (connects(NodeOptions.ofContext(address, directory).client())) {
            return;
        }
        List<X509Certificate> seen = new ArrayList<>();
        ApiClient probe = new ApiClient(
                address,
                "",
                Trust.pinned(certificate -> {
                    seen.add(certificate);
                    return certificate.getBasicConstraints() >= 0;
                }),
                new Proxies(CliContext.current().environment()),
                warning -> {});
        if (!connects(probe)
                || !seen.get(seen.size() - 1)
                        .getSubjectX500Principal()
                        .getName()
                        .startsWith("CN=Stardust ")) {
            throw new CliException(
                    CliException.REFUSED,
                    seen.isEmpty()
                            ? "the node at " + address
                                    + " does not use TLS, so it cannot take a token safely: run 'stardust cluster secure' on its host"
                            : "this machine does not trust the certificate of " + address
                                    + ": pass its CA with --ca-file, or use the node's IP address");
        }
        X509Certificate authority = seen.get(seen.size() - 1);
        confirm(address, Trust.fingerprint(authority.getPublicKey()));
        Files.writeString(directory.resolve(TokenFile.AUTHORITY), pem(List.of(authority)));
    }

    /** Sends a request without a token, and returns whether the handshake has succeeded. */
    private static boolean connects(ApiClient client) {
        try {
            client.ask(Nodes.SELF, null);
        } catch (CliException e) {
            if (!e.is(ErrorDetail.Kind.TOKEN_REJECTED) && !e.is(ErrorDetail.Kind.TLS_HANDSHAKE)) {
                throw e;
            }
            return e.is(ErrorDetail.Kind.TOKEN_REJECTED);
        }
        return true;
    }

    private void confirm(String address, String actual) {
        String found = "the CA of " + address + " has the fingerprint " + actual;
        if (fingerprint != null && !fingerprint.strip().equalsIgnoreCase(actual)) {
            throw new CliException(
                    CliException.REFUSED,
                    found
                            + ", which differs from --fingerprint. Check the address, and ask an administrator whether the CA was rotated");
        }
        if (fingerprint == null
                && (console() == null
                        || !String.valueOf(console().readLine("%s%nDoes it match the administrator's? [y/N] ", found))
                                .matches("(?i)y(es)?"))) {
            throw new CliException(
                    CliException.REFUSED,
                    found + ". Compare it with the administrator's, and pass it with --fingerprint");
        }
    }

    private static Console console() {
        return CliContext.current().ownsProcess() ? System.console() : null;
    }

    /** Without a new token, a context keeps its own. It is never sent to another address. */
    private static String readToken(Path directory, String address) throws IOException {
        boolean known = Files.exists(directory.resolve("node"))
                && Contexts.read(directory.resolve("node")).equals(address);
        char[] typed = console() == null
                ? null
                : console().readPassword(known ? "token (Enter keeps the stored one): " : "token: ");
        String token = typed != null ? new String(typed) : tokenFromInput();
        if (token.isBlank() && !known) {
            throw new CliException(
                    CliException.USAGE,
                    "login needs a token on standard input: an administrator creates one with 'stardust token create'");
        }
        return token.isBlank() ? Contexts.read(directory.resolve("token")) : token.strip();
    }

    private static String tokenFromInput() throws IOException {
        try {
            return EncodedText.decode(
                    "the token on standard input", CliContext.current().in().readNBytes(MAX_TOKEN_BYTES));
        } catch (TextEncodingException e) {
            throw new CliException(CliException.USAGE, e.getMessage());
        }
    }

    private static String pem(List<X509Certificate> certificates) throws GeneralSecurityException {
        StringBuilder text = new StringBuilder();
        for (X509Certificate certificate : certificates) {
            text.append("-----BEGIN CERTIFICATE-----\n")
                    .append(Base64.getMimeEncoder().encodeToString(certificate.getEncoded()))
                    .append("\n-----END CERTIFICATE-----\n");
        }
        return text.toString();
    }
}
