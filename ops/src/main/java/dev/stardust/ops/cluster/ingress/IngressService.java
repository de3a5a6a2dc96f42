package dev.stardust.ops.cluster.ingress;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.resource.Effects;
import dev.stardust.ops.resource.Ingress;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.IssuerEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import dev.stardust.vm.state.RenewalEntry;
import dev.stardust.vm.state.RouteClaims;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** Changes and shows the settings and certificates of the ingress. {@link CertificateManager} acts on the changes. */
public record IngressService(Supplier<StateCache> stateCache, Supplier<KeyWrapper> keys, Supplier<FileExecutor> io) {
    /** An id becomes part of a file name. */
    private static final int MAX_ID_CHARS = 100;

    /** More entries might not fit one transaction. */
    private static final int MAX_RETRIED = 200;

    public CompletionStage<Ingress.Status> status() {
        return stateCache.get().shown().thenApply(state -> statusOf(state).status());
    }

    public CompletionStage<Ingress.Certificate[]> certificates() {
        return stateCache.get().shown().thenApply(state -> statusOf(state)
                .certificates()
                .toArray(Ingress.Certificate[]::new));
    }

    private static IngressStatus statusOf(ClusterState state) {
        return new IngressStatus(state, System.currentTimeMillis());
    }

    public CompletionStage<Ingress.PrivateAuthority> authority() {
        return stateCache.get().shown().thenApply(state -> Issuers.find(state, IssuerEntry.INTERNAL)
                .map(issuer -> new Ingress.PrivateAuthority(issuer.certificate()))
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.NOT_FOUND, "the ingress has no private CA yet: run 'stardust ingress enable'")));
    }

    public CompletionStage<Ingress.Status> enable(Ingress.Settings request) {
        IngressEntry settings = IngressSettings.of(request);
        StateCache stateCache = this.stateCache.get();
        CertificateKeys keys = new CertificateKeys(this.keys.get());
        FileExecutor io = this.io.get();
        return stateCache
                .current()
                .thenCompose(state -> {
                    IngressSettings.requireUsable(state);
                    return io.submit(() -> Issuers.of(state, keys, Instant.now()));
                })
                .thenCompose(issuers -> stateCache.change("enabling the ingress", state -> {
                    IngressSettings.requireUsable(state);
                    RouteClaims.requireReservable(state, settings.previews());
                    Change<Void> stored = issuers.storedWith(state, settings);
                    return NetworkClaims.exclusive(state, withoutBackOff(state, settings, stored));
                }))
                .thenCompose(done -> status());
    }

    /** The new settings may have fixed the cause of the failures. */
    private static Change<Void> withoutBackOff(ClusterState state, IngressEntry settings, Change<Void> stored) {
        boolean sameAccount = IngressEntry.of(state)
                .filter(old -> Objects.equals(old.email(), settings.email())
                        && Objects.equals(old.acmeCa(), settings.acmeCa()))
                .isPresent();
        List<Compare> when = new ArrayList<>(stored.when());
        List<Op> ops = new ArrayList<>(stored.then());
        state.all(Kind.RENEWALS).entrySet().stream()
                .filter(renewal -> !sameAccount
                        && renewal.getValue().failure() != null
                        && !renewal.getValue().failure().rateLimited())
                .limit(MAX_RETRIED)
                .forEach(renewal -> {
                    when.add(state.unchanged(Kind.RENEWALS, renewal.getKey()));
                    ops.add(Kind.RENEWALS.put(
                            renewal.getKey(), renewal.getValue().withFailure(null)));
                });
        return new Change<>(when, ops, null);
    }

    public CompletionStage<Ingress.Status> disable() {
        return stateCache
                .get()
                .change(
                        "disabling the ingress",
                        state -> new Change<Void>(
                                List.of(),
                                IngressEntry.of(state).isEmpty()
                                        ? List.of()
                                        : List.of(Kind.INGRESS.delete(IngressEntry.NAME)),
                                null))
                .thenCompose(done -> status());
    }

    public CompletionStage<Effects> effectsOfDisabling() {
        return stateCache.get().current().thenApply(state -> new Effects.Builder()
                .addAll(
                        Effects.Action.STOPS,
                        "HTTPS for {}",
                        IngressEntry.of(state).isEmpty()
                                ? List.of()
                                : state.all(Kind.ROUTES).keySet())
                .build());
    }

    public CompletionStage<Ingress.Added> add(Ingress.Upload upload) {
        StateCache stateCache = this.stateCache.get();
        CertificateKeys keys = new CertificateKeys(this.keys.get());
        FileExecutor io = this.io.get();
        return stateCache.current().thenCompose(before -> {
            before.requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
            return io.submit(() -> {
                        KeyedChain parsed = parse(upload);
                        String id = idFor(before, parsed.names());
                        return new Prepared(
                                id,
                                parsed.entry(id, CertificateEntry.Source.UPLOADED, null, keys),
                                parsed.lacksIssuer());
                    })
                    .thenCompose(prepared -> stateCache.change("adding a certificate", prepared::stored));
        });
    }

    private static KeyedChain parse(Ingress.Upload upload) {
        try {
            return KeyedChain.parse(
                    Objects.requireNonNullElse(upload.chain(), "") + "\n"
                            + Objects.requireNonNullElse(upload.key(), ""),
                    Instant.now());
        } catch (IOException e) {
            throw new ClusterException(ErrorCode.USAGE, "cannot add the certificate: " + e.getMessage());
        }
    }

    private static List<String> replacedBy(ClusterState state, List<String> names) {
        return state.namesUnder(Kind.CERTIFICATES, CertificateEntry.UPLOADED_PREFIX).stream()
                .filter(id ->
                        names.containsAll(state.all(Kind.CERTIFICATES).get(id).names()))
                .toList();
    }

    /** A replacement keeps the id, so the proxies update it in place. */
    private static String idFor(ClusterState state, List<String> names) {
        String first = CertificateEntry.UPLOADED_PREFIX + names.get(0).replace("*", "wildcard");
        String base = first.substring(0, Math.min(first.length(), MAX_ID_CHARS));
        return replacedBy(state, names).stream().findFirst().orElseGet(() -> IntStream.iterate(1, n -> n + 1)
                .mapToObj(n -> n == 1 ? base : base + "_" + n)
                .filter(id -> state.find(Kind.CERTIFICATES, id).isEmpty())
                .findFirst()
                .orElseThrow());
    }

    private record Prepared(String id, CertificateEntry entry, boolean lacksIssuer) {
        Change<Ingress.Added> stored(ClusterState state) {
            List<String> replaced = replacedBy(state, entry.names());
            if (state.find(Kind.CERTIFICATES, id).isPresent() && !replaced.contains(id)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "another certificate has just become " + id + ": run the command again");
            }
            List<Compare> when = new ArrayList<>(List.of(state.unchanged(Kind.CERTIFICATES, id)));
            List<Op> ops = new ArrayList<>(List.of(Kind.CERTIFICATES.put(id, entry)));
            replaced.stream().filter(other -> !other.equals(id)).forEach(other -> {
                when.add(state.unchanged(Kind.CERTIFICATES, other));
                ops.add(Kind.CERTIFICATES.delete(other));
            });
            Ingress.Certificate added = statusOf(state.with(ops)).certificates().stream()
                    .filter(certificate -> certificate.name().equals(id))
                    .findFirst()
                    .orElseThrow();
            List<String> warnings = lacksIssuer
                    ? List.of("the certificate comes without its intermediates. Unless a root CA signed it,"
                            + " clients reject it: add the full chain instead")
                    : List.of();
            return new Change<>(when, ops, new Ingress.Added(added, replaced, warnings));
        }
    }

    public CompletionStage<Named> renew(String name) {
        return stateCache.get().change("renewing a certificate", state -> {
            long nowMs = System.currentTimeMillis();
            CertificatePlan plan = new CertificatePlan(state, nowMs);
            if (plan.issuerOf(name).isEmpty()) {
                throw notRenewable(plan, name);
            }
            plan.failureOf(name)
                    .filter(failure -> failure.rateLimited() && failure.retryMs() > nowMs)
                    .ifPresent(failure -> {
                        throw new ClusterException(
                                ErrorCode.REFUSED,
                                "cannot renew " + name + " before " + IngressStatus.time(failure.retryMs()) + ": "
                                        + failure.message() + ". The leader retries then");
                    });
            RenewalEntry due =
                    new RenewalEntry(plan.renewalOf(name).order(), null, new RenewalEntry.Advice(1, Long.MAX_VALUE), 0);
            return new Change<>(
                    List.of(state.unchanged(Kind.RENEWALS, name)),
                    List.of(Kind.RENEWALS.put(name, due)),
                    new Named(name));
        });
    }

    private static ClusterException notRenewable(CertificatePlan plan, String name) {
        ClusterState state = plan.state();
        if (plan.isUploaded(name)) {
            return new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot renew " + name + ": its certificate was uploaded. Run 'stardust ingress certificate add'");
        }
        return state.find(Kind.ROUTES, name).isEmpty()
                ? new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "no route has the name " + Names.printable(name) + ": list them with 'stardust ingress ls'")
                : new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot renew " + name + ": the ingress is disabled. Run 'stardust ingress enable'");
    }

    public CompletionStage<Named> remove(String id) {
        return stateCache.get().change("removing a certificate", state -> {
            requireRemovable(state, id);
            return new Change<>(
                    List.of(state.unchanged(Kind.CERTIFICATES, id)),
                    List.of(Kind.CERTIFICATES.delete(id)),
                    new Named(id));
        });
    }

    public CompletionStage<Effects> effectsOfRemoval(String id) {
        return stateCache.get().current().thenApply(state -> {
            requireRemovable(state, id);
            return new Effects.Builder()
                    .add(Effects.Action.DELETES, "certificate {} with its key", id)
                    .addAll(
                            Effects.Action.CHANGES,
                            "the certificate(s) of {}",
                            state.all(Kind.ROUTES).keySet().stream()
                                    .filter(name -> CertificateEntry.idFor(state, name)
                                            .filter(id::equals)
                                            .isPresent())
                                    .toList())
                    .build();
        });
    }

    private static void requireRemovable(ClusterState state, String id) {
        state.require(Kind.CERTIFICATES, "ingress certificate", id);
        if (new CertificatePlan(state, System.currentTimeMillis()).issuerOf(id).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot remove certificate " + id + ": a route uses it. To replace it, run"
                            + " 'stardust ingress certificate renew " + id + "'");
        }
    }
}
