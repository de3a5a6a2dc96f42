package dev.stardust.ops.cluster.ingress;

import dev.stardust.chunk.http.Proxies;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.cluster.ingress.CertificatePlan.Step;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiFunction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Issues, orders, renews and removes the ingress's certificates while this node is the leader. Each step is stored before
 * the next one starts, and only within the leader's term.
 */
public final class CertificateManager implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(CertificateManager.class);
    private static final long POLL_MS = 2_000;
    private static final List<Kind<?>> WATCHED = List.of(Kind.INGRESS, Kind.ROUTES, Kind.CERTIFICATES);

    private final KvStore kvStore;
    private final StateCache stateCache;
    private final CertificateKeys keys;
    private final EventLog events;
    private final KvStore.Watch watch;
    private final AtomicBoolean woken = new AtomicBoolean();

    /** A slow ACME server must not delay the certificate of a preview. */
    private final Lane local = Background.shared().lane("certificates");

    private final Lane remote = Background.shared().lane("acme");

    /** Created with the first order, so that other nodes load none of the ACME library. */
    private AcmeOrders orders;

    public CertificateManager(KvStore kvStore, StateCache stateCache, CertificateKeys keys, EventLog events) {
        this.kvStore = kvStore;
        this.stateCache = stateCache;
        this.keys = keys;
        this.events = events;
        local.every(POLL_MS, "issuing certificates", this::runLocalSteps);
        remote.every(POLL_MS, "ordering certificates", () -> run(true, this::contactCa));
        watch = kvStore.watch(changes -> {
            if (changes.stream().anyMatch(change -> WATCHED.stream().anyMatch(kind -> change.concerns(kind.key(""))))) {
                wake();
            }
        });
    }

    private void wake() {
        if (!woken.getAndSet(true)) {
            local.offer(() -> {
                woken.set(false);
                try {
                    runLocalSteps();
                } catch (RuntimeException e) {
                    LOG.info("issuing certificates failed, will retry: {}", Causes.text(e));
                }
            });
        }
    }

    private void runLocalSteps() {
        repairIssuers();
        run(
                false,
                (plan, step) -> Optional.of(
                        switch (step.action()) {
                            case ISSUE -> issue(plan, step.name());
                            case EXPIRE ->
                                Outcome.expired(
                                        plan.state().all(Kind.CERTIFICATES).get(step.name()));
                            case REMOVE -> remove(plan, step.name());
                            case ORDER, CONTINUE_ORDER, FETCH_ADVICE ->
                                throw new IllegalArgumentException(step.toString());
                        }));
    }

    private void repairIssuers() {
        OptionalLong term = stateCache.leaderTerm();
        ClusterState state = stateCache.now();
        IngressEntry settings = IngressEntry.of(state).orElse(null);
        if (term.isPresent() && settings != null && !Issuers.areComplete(state, settings)) {
            try {
                Change<Void> change = Issuers.of(state, keys, Instant.now()).storedWith(state, settings);
                if (commit(term.getAsLong(), change.when(), change.then())) {
                    events.add("ingress", "", "replaced the missing keys of the private CA or the ACME account");
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    private void run(boolean contactsCa, BiFunction<CertificatePlan, Step, Optional<Outcome>> execute) {
        OptionalLong term = stateCache.leaderTerm();
        if (term.isEmpty()) {
            return;
        }
        for (Step step : new CertificatePlan(stateCache.now(), System.currentTimeMillis()).steps()) {
            if (step.action().contactsCa() != contactsCa) {
                continue;
            }
            // A new leader's view may lack its predecessor's last order.
            ClusterState state = stateCache.current().toCompletableFuture().join();
            CertificatePlan plan = new CertificatePlan(state, System.currentTimeMillis());
            if (stateCache.leaderTerm().equals(term)
                    && plan.actionFor(step.name()).equals(Optional.of(step.action()))) {
                execute.apply(plan, step).ifPresent(outcome -> store(term.getAsLong(), plan, step.name(), outcome));
            }
        }
    }

    private void store(long term, CertificatePlan plan, String name, Outcome outcome) {
        ClusterState state = plan.state();
        List<Compare> when = List.of(state.unchanged(Kind.RENEWALS, name), state.unchanged(Kind.CERTIFICATES, name));
        // Closing interrupts a request, which is no failure of the CA.
        if (!remote.isShutdown() && commit(term, when, outcome.ops(name)) && outcome.event() != null) {
            // The event's name decides which tokens see it, and a host name need not have its owner's prefix.
            events.add("ingress", plan.deploymentOf(name), name + ": " + outcome.event());
        }
    }

    private boolean commit(long term, List<Compare> conditions, List<Op> ops) {
        List<Compare> when = new ArrayList<>(conditions);
        when.add(new Compare.InTerm(term));
        return kvStore.commit(new Txn(UUID.randomUUID().toString(), when, ops))
                .toCompletableFuture()
                .join()
                .applied();
    }

    private Outcome issue(CertificatePlan plan, String name) {
        try {
            return Outcome.issued(
                    Issuers.privateCa(plan.state(), keys)
                            .issue(name, Instant.ofEpochMilli(plan.nowMs()))
                            .entry(
                                    name,
                                    CertificateEntry.Source.INTERNAL,
                                    plan.issuerOf(name).orElseThrow(),
                                    keys),
                    plan.nowMs());
        } catch (IOException e) {
            return Outcome.failed(plan.renewalOf(name), plan.nextFailure(name, e.getMessage(), 0));
        }
    }

    private static Outcome remove(CertificatePlan plan, String name) {
        return new Outcome(
                null,
                null,
                plan.state()
                        .find(Kind.CERTIFICATES, name)
                        .map(certificate -> CertificateKeys.isLost(plan.state(), certificate.key())
                                ? "removed the certificate, because its key was lost with the cluster key"
                                : "removed the unused certificate")
                        .orElse(null));
    }

    private Optional<Outcome> contactCa(CertificatePlan plan, Step step) {
        if (orders == null) {
            orders = new AcmeOrders(keys, new Proxies(System.getenv()), Ipv6Records::lookUp);
        }
        return orders.execute(plan, step);
    }

    @Override
    public void close() {
        watch.close();
        remote.shutdownNow();
        local.shutdownNow();
    }
}
