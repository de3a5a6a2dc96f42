package dev.stardust.ops.node;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.cluster.security.Trust;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.api.Door;
import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.launch.TokenFile;
import dev.stardust.ops.member.Settings;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.security.cert.CertificateException;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Stores a node's secrets: the API token and, once the cluster uses TLS, the cluster's certificate authority (CA). */
final class NodeKeys implements Door {
    private static final Logger LOG = LoggerFactory.getLogger(NodeKeys.class);
    private static final String KEY_FILE = "authority.key";

    /** Exists next to the key while the node still accepts plain text. */
    private static final String STAGE_FILE = "tls-stage";

    private final Settings settings;
    private volatile String token;
    private volatile Credentials credentials;

    NodeKeys(Settings settings, String token) throws IOException {
        this.settings = settings;
        this.token = token;
        Path file = settings.data().resolve(KEY_FILE);
        if (Files.exists(file)) {
            if (OwnerOnly.isExposed(file)) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "the cluster's private key is readable by other users: run 'chmod 600 " + file + "'");
            }
            TlsStage stage = storedStage();
            try {
                use(Authority.parse(Files.readString(file)), stage);
            } catch (IOException e) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot load " + file + ": " + e.getMessage() + ". Copy the file from another node");
            }
            certificateFiles().forEach(this::upgradeCertificate);
        }
    }

    private List<Path> certificateFiles() {
        return List.of(
                settings.data().resolve(TokenFile.AUTHORITY),
                settings.tokenFile().toAbsolutePath().resolveSibling(TokenFile.AUTHORITY));
    }

    /** Replaces a certificate that an older version wrote by one that strict verifiers accept; its readers keep their access. */
    private void upgradeCertificate(Path file) {
        Authority authority = credentials.authority();
        String current = authority.publicText();
        try {
            if (Files.exists(file)
                    && !Files.readString(file, StandardCharsets.ISO_8859_1)
                            .strip()
                            .equals(current.strip())
                    && Trust.certificates(file).equals(List.of(authority.certificate()))) {
                Path real = file.toRealPath();
                Path next = real.resolveSibling(real.getFileName() + ".new");
                Files.copy(real, next, StandardCopyOption.COPY_ATTRIBUTES, StandardCopyOption.REPLACE_EXISTING);
                Files.writeString(next, current, StandardOpenOption.TRUNCATE_EXISTING, StandardOpenOption.SYNC);
                Files.move(next, real, StandardCopyOption.ATOMIC_MOVE);
            }
        } catch (IOException | CertificateException e) {
            LOG.warn("cannot update {}, which strict TLS clients may reject: {}", file, e.toString());
        }
    }

    private TlsStage storedStage() throws IOException {
        Path file = settings.data().resolve(STAGE_FILE);
        if (!Files.exists(file)) {
            return TlsStage.REQUIRES;
        }
        return TlsStage.of(Files.readString(file).strip())
                .filter(TlsStage.PLAIN::isBefore)
                .orElseThrow(
                        () -> new ClusterException(
                                ErrorCode.REFUSED,
                                file
                                        + " is damaged: write 'accepts' into it, start the node, and run 'stardust cluster secure'"));
    }

    private void use(Authority authority, TlsStage stage) {
        credentials = new Credentials(authority, settings.bind(), Instant::now, stage);
    }

    /** Stores the CA and requires TLS from now on. */
    void adopt(Authority authority) throws IOException {
        adopt(authority, TlsStage.REQUIRES);
    }

    /** Stores the CA and the TLS stage. */
    void adopt(Authority authority, TlsStage stage) throws IOException {
        // Write the stage before the key, because a key without a stage file means that TLS is required.
        if (stage.takesPlainText()) {
            TokenFile.replace(settings.data().resolve(STAGE_FILE), stage.label());
        } else {
            Files.deleteIfExists(settings.data().resolve(STAGE_FILE));
        }
        for (Path file : certificateFiles()) {
            TokenFile.replaceForClients(file, authority.publicText());
        }
        TokenFile.replace(settings.data().resolve(KEY_FILE), authority.secretText());
        use(authority, stage);
    }

    /** Replaces the API token. */
    void adopt(String other) throws IOException {
        if (!other.equals(token)) {
            TokenFile.replaceForClients(settings.tokenFile(), other);
            token = other;
        }
    }

    /** Restores the previous secrets after a failed attempt to create or join a cluster. */
    void revert(String oldToken, Credentials old) throws IOException {
        adopt(oldToken);
        if (old != null) {
            adopt(old.authority());
        } else if (credentials != null) {
            credentials = null;
            Files.deleteIfExists(settings.data().resolve(KEY_FILE));
            Files.deleteIfExists(settings.data().resolve(TokenFile.AUTHORITY));
            Files.deleteIfExists(settings.tokenFile().resolveSibling(TokenFile.AUTHORITY));
        }
    }

    /** Returns null while the node does not use TLS. */
    Credentials credentials() {
        return credentials;
    }

    TlsStage stage() {
        return Credentials.stageOf(credentials);
    }

    /** Returns the CA. Fails with {@code REFUSED} if the node has none. */
    Authority authority() {
        if (credentials == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "this cluster does not use TLS, so it has no join tokens: nodes join with a copy of its API"
                            + " token file. Run 'stardust cluster secure' to enable TLS");
        }
        return credentials.authority();
    }

    /** Rejects plain text on an address that other hosts can reach, unless {@code --insecure} is set. */
    void requireSafe() {
        if (credentials != null && stage().takesPlainText() && settings.needsTls()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "--bind " + settings.bind()
                            + " is reachable from other hosts, but this host is only half switched to TLS: start the node"
                            + " with --insecure once more, then run 'stardust cluster secure'");
        }
        if (credentials == null && settings.needsTls()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "--bind " + settings.bind()
                            + " is reachable from other hosts, but the cluster does not use TLS. Join a TLS cluster with"
                            + " --token, or start the node with --insecure if you trust everyone on the network."
                            + " 'stardust cluster secure' enables TLS");
        }
    }

    /** Returns an API client for another node. It uses TLS if this node's stage calls for it. */
    ApiClient client(String address) {
        return new ApiClient(address, token, stage().dialsTls() ? credentials.context() : null);
    }

    @Override
    public String token() {
        return token;
    }

    @Override
    public Optional<SSLContext> tls() {
        return Optional.ofNullable(credentials).map(Credentials::context);
    }

    @Override
    public boolean takesPlainText() {
        return stage().takesPlainText() && settings.insecure();
    }
}
