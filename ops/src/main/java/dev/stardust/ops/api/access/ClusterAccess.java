package dev.stardust.ops.api.access;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.cluster.security.NamedToken;
import dev.stardust.ops.api.AccessControl;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.Renewals;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/** The access control of a node, from the tokens and host keys in its cluster's state. */
public final class ClusterAccess implements AccessControl {
    private final Supplier<Optional<StateCache>> stateCacheWithQuorum;
    private final Function<X509Certificate, Optional<Caller>> hosts;
    private final SignOuts signOuts;
    private final RequestRights rights;
    private final Auditor auditor;

    /** @param hosts implements {@link #callerOf(X509Certificate)} */
    public ClusterAccess(
            Settings settings,
            Supplier<Optional<StateCache>> stateCacheWithQuorum,
            Function<X509Certificate, Optional<Caller>> hosts,
            SignOuts signOuts,
            AuditLog log) {
        this.signOuts = signOuts;
        this.stateCacheWithQuorum = stateCacheWithQuorum;
        this.hosts = hosts;
        rights = new RequestRights(settings.registries());
        auditor = new Auditor(log, settings.name());
    }

    /** A node without a majority would not learn of a revocation. */
    private ClusterState clusterState() {
        return stateCacheWithQuorum
                .get()
                .map(StateCache::now)
                .orElseThrow(() -> ClusterException.detailed(
                        ErrorCode.REFUSED,
                        "this node cannot check a named token, because it does not reach a majority of its cluster: use another node, or the root token",
                        ErrorDetail.Kind.NO_MAJORITY.detail()));
    }

    @Override
    public Optional<Caller> callerOf(NamedToken token) {
        // Comparing hashes in variable time reveals nothing about the token.
        return clusterState()
                .find(Kind.TOKENS, token.name())
                .filter(entry -> entry.hash().equals(token.hash()) && !entry.hasExpired(System.currentTimeMillis()))
                .map(entry -> new Caller(token.name(), entry.hash(), entry.role(), entry.prefix(), entry.grants()));
    }

    @Override
    public Optional<Caller> callerOf(X509Certificate certificate) {
        return hosts.apply(certificate);
    }

    @Override
    public boolean isSignedOut(Caller caller, Instant expires) {
        return signOuts.includes(caller.token(), expires);
    }

    @Override
    public CompletionStage<Void> signOut(Caller caller, Instant expires) {
        return signOuts.add(caller.token(), expires);
    }

    @Override
    public <Q, A> CompletionStage<A> run(
            Operation<Q, ?> operation, Call<Q> call, Origin origin, Function<Call<Q>, CompletionStage<A>> work) {
        Caller caller = call.caller();
        Call<Q> admitted;
        try {
            admitted = caller.isAdministrator() ? call : rights.admitted(operation, call, clusterState());
        } catch (RuntimeException e) {
            auditor.refused(origin, Causes.text(e));
            return CompletableFuture.failedFuture(e);
        }
        boolean recorded =
                !Renewals.includes(operation, call, this::clusterState) && auditor.accepted(operation, call, origin);
        return work.apply(admitted).whenComplete((response, failure) -> {
            if (failure == null) {
                if (operation.equals(Clusters.ENROL)) {
                    auditor.enrolled(origin);
                } else if (operation.equals(Uploads.BEGIN) && !caller.isAdministrator()) {
                    rights.uploads.add(caller, (Uploads.State) response);
                }
            } else if (ErrorDetail.kindOf(failure) == ErrorDetail.Kind.FORBIDDEN || operation.equals(Clusters.ENROL)) {
                auditor.refused(origin, Causes.text(failure));
            } else if (recorded) {
                auditor.failed(call, origin, Causes.text(failure));
            }
        });
    }

    @Override
    public Object visible(Operation<?, ?> operation, Caller caller, Object response) {
        return Visibility.of(operation, caller, response);
    }

    @Override
    public void refused(Origin origin, String why) {
        auditor.refused(origin, why);
    }
}
