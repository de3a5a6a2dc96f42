package dev.stardust.ops.node;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.cluster.security.ApiTls;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.OwnCertificate;
import dev.stardust.cluster.security.Trust;
import dev.stardust.ops.api.AccessControl;
import dev.stardust.ops.api.ApiAuth;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.access.AuditLog;
import dev.stardust.ops.api.access.ClusterAccess;
import dev.stardust.ops.api.access.SignOuts;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.storage.mirror.HostMirrors;
import java.io.Closeable;
import java.io.IOException;
import java.nio.channels.SocketChannel;
import java.security.cert.X509Certificate;
import java.util.Objects;
import java.util.Optional;
import javax.net.ssl.SSLContext;

/** The authentication settings of this node's HTTP API. */
final class NodeAuth implements ApiAuth {
    private final Settings settings;
    private final NodeKeys keys;
    private final ClusterSession session;
    private final OwnCertificate own;
    private final AccessControl access;
    private Credentials served;
    private SSLContext context;

    NodeAuth(Settings settings, NodeKeys keys, ClusterSession session, AuditLog audit) {
        this.settings = settings;
        this.keys = keys;
        this.session = session;
        own = new OwnCertificate(
                settings.data().resolve("api-certificate.pem"), settings.data().resolve("api-key.pem"));
        try {
            own.validate();
        } catch (IOException e) {
            throw new ClusterException(ErrorCode.REFUSED, e.getMessage());
        }
        SignOuts signOuts = new SignOuts(
                () -> session.identity().cluster().isEmpty() ? Optional.empty() : Optional.of(session.stateCache()));
        access = new ClusterAccess(settings, session::stateCacheWithQuorum, this::hostOf, signOuts, audit);
    }

    private Optional<Caller> hostOf(X509Certificate certificate) {
        String key = Trust.fingerprint(certificate.getPublicKey());
        return keys.admitted.list().map(admitted -> {
            if (admitted.hosts().containsKey(key)) {
                return Caller.NODE;
            }
            throw AdmittedKeys.isRemoved(session.state(), key)
                    ? ClusterException.detailed(
                            ErrorCode.REFUSED,
                            "this host was removed from the cluster",
                            ErrorDetail.Kind.HOST_REMOVED.detail())
                    : ClusterException.detailed(
                            ErrorCode.REFUSED,
                            "the cluster has not admitted this host's key: join with a token from 'stardust cluster token'",
                            ErrorDetail.Kind.FORBIDDEN.detail());
        });
    }

    @Override
    public String token() {
        return keys.token();
    }

    @Override
    public boolean isRootToken(String given) {
        return keys.isRootToken(given);
    }

    @Override
    public AccessControl access() {
        return access;
    }

    @Override
    public synchronized Optional<SSLContext> tls() {
        Credentials now = keys.credentials();
        if (!Objects.equals(now, served)) {
            served = now;
            context = now == null ? null : ApiTls.context(now, own);
        }
        return Optional.ofNullable(context);
    }

    @Override
    public boolean takesPlainText() {
        return keys.stage().takesPlainText() && settings.insecure();
    }

    @Override
    public void acceptMirror(SocketChannel socket, Closeable owner, byte mode) throws IOException {
        Optional<HostMirrors> mirrors = session.mirrors();
        if (mirrors.isPresent()) {
            mirrors.get().accept(socket, owner, mode);
        } else {
            owner.close();
        }
    }
}
