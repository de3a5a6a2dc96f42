package dev.stardust.ops.node;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.HostKey;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.cluster.security.Trust;
import dev.stardust.cluster.text.TextEncodingException;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.launch.TokenFile;
import dev.stardust.vm.state.CredentialsEntry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.security.MessageDigest;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Stores a node's secrets: the root token and, once the cluster uses TLS, the host's key and the cluster's certificate authority (CA). */
final class NodeKeys {
    private static final Logger LOG = LoggerFactory.getLogger(NodeKeys.class);
    private static final String KEY_FILE = "authority.key";

    /** Exists next to the key while the node still accepts plain text. */
    private static final String STAGE_FILE = "tls-stage";

    private static final String HOST_KEY_FILE = "host.key";

    /** Exists after a rotation, and holds the serial number of the credentials. */
    private static final String SERIAL_FILE = "credentials-serial";

    /** Exists after a rotation of the CA. */
    private static final String CROSS_FILE = "authority-cross.pem";

    final AdmittedKeys admitted;

    private final Settings settings;
    private HostKey hostKey;
    private volatile long serial;

    /** Whether this node has created the certificate next to the token file, which other nodes may share. */
    private volatile boolean createdCopy;

    /** Valid besides {@link #token} while the token file is being replaced. */
    private volatile String nextToken;

    private volatile String token;
    private volatile Credentials credentials;

    NodeKeys(Settings settings, String token) throws IOException {
        this.settings = settings;
        this.token = token;
        admitted = new AdmittedKeys(settings.data(), this::admitOnly);
        serial = readSerial();
        Path file = settings.data().resolve(KEY_FILE);
        if (Files.exists(file)) {
            if (OwnerOnly.isExposed(file)) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "the cluster's private key is readable by other users: run 'chmod 600 " + file + "'");
            }
            TlsStage stage = storedStage();
            Authority authority;
            try {
                authority = Authority.parse(Files.readString(file));
            } catch (IOException e) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot load " + file + ": " + e.getMessage() + ". Copy the file from another node");
            }
            use(authority, stage);
            certificateFiles().forEach(this::upgradeCertificate);
        }
    }

    private void admitOnly(Set<String> keys) {
        if (credentials != null) {
            credentials.admitOnly(keys);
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
                AtomicWrite.to(real).viaSuffix(".new").create(next -> {
                    Files.copy(real, next, StandardCopyOption.COPY_ATTRIBUTES);
                    Files.writeString(next, current, StandardOpenOption.TRUNCATE_EXISTING, StandardOpenOption.SYNC);
                });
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

    private void use(Authority authority, TlsStage stage) throws IOException {
        Credentials next = new Credentials(authority, settings.bind(), Instant::now, stage, hostKey());
        next.rotate(authority, crossSigned(authority));
        admitted.list().ifPresent(list -> next.admitOnly(list.hosts().keySet()));
        credentials = next;
    }

    /** Returns null unless the file is for this CA. An interrupted rotation can leave that of the next one. */
    private X509Certificate crossSigned(Authority authority) throws IOException {
        Path file = settings.data().resolve(CROSS_FILE);
        try {
            X509Certificate signed =
                    Files.exists(file) ? Trust.certificates(file).get(0) : null;
            return signed != null
                            && signed.getPublicKey()
                                    .equals(authority.certificate().getPublicKey())
                    ? signed
                    : null;
        } catch (CertificateException | TextEncodingException e) {
            throw new ClusterException(
                    ErrorCode.REFUSED, file + " is damaged: copy it from another node, or delete it");
        }
    }

    /** Returns this host's key, which the first call creates. */
    synchronized HostKey hostKey() throws IOException {
        Path file = settings.data().resolve(HOST_KEY_FILE);
        if (hostKey == null && Files.notExists(file) && admitted.list().isEmpty()) {
            TokenFile.replace(file, HostKey.create().secretText());
        }
        try {
            hostKey = hostKey == null ? HostKey.parse(Files.readString(file)) : hostKey;
            return hostKey;
        } catch (IOException e) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "this host's key in " + file + " is missing or damaged. "
                            + (admitted.list().isEmpty()
                                    ? "Delete the file to get a new key"
                                    : "Restore the file, or remove the host with 'stardust node rm' and join with an empty data directory"));
        }
    }

    /** A damaged file counts as no rotation, so the node adopts the cluster's credentials again. */
    private long readSerial() throws IOException {
        Path file = settings.data().resolve(SERIAL_FILE);
        String text = Files.exists(file)
                ? Files.readString(file, StandardCharsets.ISO_8859_1).strip()
                : "";
        return text.matches("[0-9]{1,18}") ? Long.parseLong(text) : 0;
    }

    long serial() {
        return serial;
    }

    /** Returns this node's credentials, as the cluster state carries them. */
    synchronized CredentialsEntry current() throws IOException {
        boolean rotated = credentials != null && crossSigned(credentials.authority()) != null;
        return new CredentialsEntry(
                serial,
                token,
                rotated ? credentials.authority().secretText() : null,
                rotated ? Files.readString(settings.data().resolve(CROSS_FILE)) : null);
    }

    /** Adopts newer credentials. The serial number is written last, so an interrupted call is repeated. */
    synchronized void rotate(CredentialsEntry next) throws IOException {
        if (next.serial() <= serial) {
            return;
        }
        if (next.authority() != null && credentials != null) {
            Authority authority = Authority.parse(next.authority());
            TokenFile.replace(settings.data().resolve(CROSS_FILE), next.crossSigned());
            store(authority);
            credentials.rotate(authority, crossSigned(authority));
        }
        adopt(next.token());
        TokenFile.replace(settings.data().resolve(SERIAL_FILE), Long.toString(next.serial()));
        serial = next.serial();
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
        store(authority);
        use(authority, stage);
    }

    private void store(Authority authority) throws IOException {
        Path copy = settings.tokenFile().resolveSibling(TokenFile.AUTHORITY);
        createdCopy = credentials == null ? Files.notExists(copy) : createdCopy;
        TokenFile.replaceForClients(settings.data().resolve(TokenFile.AUTHORITY), authority.publicText());
        try {
            TokenFile.replaceForClients(copy, authority.publicText());
        } catch (FileSystemException e) {
            // A token may come from a read-only directory. Clients on this machine do not need the certificate.
            LOG.warn("cannot write the CA certificate next to the token file, to {}: {}", copy, e.toString());
        }
        TokenFile.replace(settings.data().resolve(KEY_FILE), authority.secretText());
    }

    /** Replaces the API token. */
    void adopt(String other) throws IOException {
        if (!other.equals(token)) {
            nextToken = other;
            TokenFile.replaceForClients(settings.tokenFile(), other);
            token = other;
        }
    }

    /** Restores the previous secrets after a failed attempt to create or join a cluster. */
    void revert(String oldToken, Credentials old) throws IOException {
        adopt(oldToken);
        admitted.clear();
        if (old != null) {
            adopt(old.authority());
        } else if (credentials != null) {
            credentials = null;
            Files.deleteIfExists(settings.data().resolve(KEY_FILE));
            Files.deleteIfExists(settings.data().resolve(TokenFile.AUTHORITY));
            if (createdCopy) {
                Files.deleteIfExists(settings.tokenFile().resolveSibling(TokenFile.AUTHORITY));
            }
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

    String token() {
        return token;
    }

    boolean isRootToken(String given) {
        return Stream.of(nextToken, token)
                .filter(Objects::nonNull)
                .anyMatch(own -> MessageDigest.isEqual(
                        given.getBytes(StandardCharsets.UTF_8), own.getBytes(StandardCharsets.UTF_8)));
    }
}
