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

/** A node's secrets: the API token, and the authority once its cluster speaks TLS. */
final class NodeKeys implements Door {
    private static final Logger LOG = LoggerFactory.getLogger(NodeKeys.class);
    private static final String KEY_FILE = "authority.key";

    /** Beside the key while the node takes plain text too. */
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
                throw new ClusterException(ErrorCode.REFUSED, "others may read the cluster's key: chmod 600 " + file);
            }
            TlsStage stage = storedStage();
            try {
                use(Authority.parse(Files.readString(file)), stage);
            } catch (IOException e) {
                throw new ClusterException(
                        ErrorCode.REFUSED, file + ": " + e.getMessage() + "; copy it from another node");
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

    /** From now on it speaks TLS alone. */
    void adopt(Authority authority) throws IOException {
        adopt(authority, TlsStage.REQUIRES);
    }

    /** From now on it is at that stage. */
    void adopt(Authority authority, TlsStage stage) throws IOException {
        // Before the key, which alone stands for the last stage.
        if (stage.takesPlainText()) {
            TokenFile.replace(settings.data().resolve(STAGE_FILE), stage.label());
        } else {
            Files.deleteIfExists(settings.data().resolve(STAGE_FILE));
        }
        for (Path file : certificateFiles()) {
            TokenFile.replace(file, authority.publicText());
        }
        TokenFile.replace(settings.data().resolve(KEY_FILE), authority.secretText());
        use(authority, stage);
    }

    /** From now on this is the API token. */
    void adopt(String other) throws IOException {
        if (!other.equals(token)) {
            TokenFile.replace(settings.tokenFile(), other);
            token = other;
        }
    }

    /** It has got into no cluster: its secrets are those again. */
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

    /** Null while it speaks plain text. */
    Credentials credentials() {
        return credentials;
    }

    TlsStage stage() {
        return Credentials.stageOf(credentials);
    }

    /** Fails with REFUSED if it has none. */
    Authority authority() {
        if (credentials == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "this cluster speaks plain text, and nodes join it with its token file: 'stardust cluster secure' changes that");
        }
        return credentials.authority();
    }

    /** Refuses a cluster in plain text where others could get into it. */
    void requireSafe() {
        if (credentials != null && stage().takesPlainText() && settings.needsTls()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "--bind " + settings.bind() + " is reachable from outside and this host is half switched to TLS:"
                            + " start the node with --insecure once more, and run 'stardust cluster secure'");
        }
        if (credentials == null && settings.needsTls()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "--bind " + settings.bind()
                            + " is reachable from outside and the cluster speaks no TLS: join with a --token,"
                            + " or start the node with --insecure if that network is yours alone; 'stardust cluster secure' switches TLS on");
        }
    }

    /** A client of another node, as this one speaks. */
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
