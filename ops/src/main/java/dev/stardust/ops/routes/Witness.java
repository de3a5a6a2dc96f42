package dev.stardust.ops.routes;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Operation;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Stands around all that changes something: notes who asked, and keeps the chunks that it works with from being freed. */
final class Witness implements Routes.Around {
    /** Parts of something that was noted when it began, and what changes nothing. */
    private static final Pattern UNNOTED = Pattern.compile(
            "/chunks|/bundles/check|/deployments/(validate|plan)|/plans|/uploads.*|.*/(console|input|output|diff)|.*/(sessions|copies)/\\{\\w+}|/cluster/(authority|enrol|secure/.*)");

    /** What names no chunk, and may go on for long. */
    private static final Pattern UNHELD =
            Pattern.compile("/prune|/rebalance|/cluster/.*|/uploads.*|/vms/\\{vm}/(migrate|console|sessions|copies).*");

    /** What names chunks that are fetched by further requests. */
    private static final Pattern FETCHED = Pattern.compile("/bundles|/chunks|/volumes/\\{volume}/export");

    /** What takes no majority. */
    private static final Pattern LOCAL = Pattern.compile(
            "/cluster/(recover|rejoin|secure.*|authority|tokens|enrol)|/vms/\\{vm}/(stop|start|shut-down|power-button|balloon|signal|console|sessions|copies).*");

    /** What only looks, but not without a majority. */
    private static final Pattern CURRENT = Pattern.compile("/rebalance|/nodes/\\{host}/drain");

    private static final long MAJORITY_MS = 2_000;
    private static final long NEXT_REQUEST_S = 15;
    private static final Pattern BRACES = Pattern.compile("\\{(\\w+)}");

    private final Supplier<Optional<Member>> node;
    private int fetches;
    private CompletableFuture<Void> downloads;

    Witness(Supplier<Optional<Member>> node) {
        this.node = node;
    }

    @Override
    public <Q, A> CompletionStage<A> around(
            Operation<Q, A> operation, Call<Q> call, Supplier<CompletionStage<A>> work) {
        Member member = node.get().orElse(null);

        boolean looks = operation.method().equals("GET");
        if (member == null || (looks && !CURRENT.matcher(operation.path()).matches())) {
            return work.get();
        }
        Supplier<CompletionStage<A>> passed = looks ? work : () -> witnessed(member, operation, call, work);
        if (LOCAL.matcher(operation.path()).matches()) {
            return passed.get();
        }
        if (!member.isCutOff()) {
            // On this thread: what a job refuses at once is to be the answer to the request that begins it.
            return member.registry().reachesMajority() ? passed.get() : CompletableFuture.failedFuture(noMajority());
        }
        return member.catalog()
                .current()
                .toCompletableFuture()
                .copy()
                .orTimeout(MAJORITY_MS, TimeUnit.MILLISECONDS)
                .exceptionally(silent -> {
                    throw noMajority();
                })
                .thenComposeAsync(there -> passed.get(), member.blocking());
    }

    private static ClusterException noMajority() {
        return new ClusterException(
                ErrorCode.TIMEOUT,
                "no majority of the registry's voters answers, and nothing was done: start the nodes that are down,"
                        + " or 'stardust cluster recover' if they are lost");
    }

    private <Q, A> CompletionStage<A> witnessed(
            Member member, Operation<Q, A> operation, Call<Q> call, Supplier<CompletionStage<A>> work) {
        Supplier<CompletionStage<A>> noted = !isNoted(operation) ? work : () -> noted(member, operation, call, work);
        if (UNHELD.matcher(operation.path()).matches()) {
            return noted.get();
        }
        if (FETCHED.matcher(operation.path()).matches()) {
            fetching(member);
            return begun(noted)
                    .whenComplete((done, failure) -> CompletableFuture.delayedExecutor(NEXT_REQUEST_S, TimeUnit.SECONDS)
                            .execute(this::fetched));
        }
        CompletableFuture<Void> held = new CompletableFuture<>();
        var unused = member.catalog().holding(() -> held);
        return begun(noted).whenComplete((done, failure) -> held.complete(null));
    }

    static boolean isNoted(Operation<?, ?> operation) {
        return !operation.method().equals("GET")
                && !UNNOTED.matcher(operation.path()).matches();
    }

    /** What throws at once ends a hold too. */
    private static <A> CompletionStage<A> begun(Supplier<CompletionStage<A>> work) {
        try {
            return work.get();
        } catch (RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /** One hold for all requests of a download: a collection waits only for those that began before it. */
    private synchronized void fetching(Member member) {
        if (fetches++ == 0) {
            CompletableFuture<Void> held = new CompletableFuture<>();
            downloads = held;
            var unused = member.catalog().holding(() -> held);
        }
    }

    private synchronized void fetched() {
        if (--fetches == 0) {
            downloads.complete(null);
        }
    }

    /** Who has asked, as events tell it. */
    static String asker(Call<?> call) {
        return call.all(ApiServer.ASKER).stream().findFirst().orElse("");
    }

    /** Neither bodies nor queries: they may hold secrets. */
    private static <Q, A> CompletionStage<A> noted(
            Member member, Operation<Q, A> operation, Call<Q> call, Supplier<CompletionStage<A>> work) {
        Matcher first = BRACES.matcher(operation.path());
        String name = first.find() && !call.all(first.group(1)).isEmpty()
                ? call.word(first.group(1))
                : call.body() instanceof JsonNode vm
                        ? vm.path("name").asText("")
                        : call.all(ApiServer.FILE_NAME).stream().findFirst().orElse("");
        String asked = RequestWords.of(operation, name);
        String by = asker(call);
        String vmId =
                RequestWords.isAboutVm(asked, name) ? member.catalog().now().idOf(name) : null;
        EventLog events = member.keepers().events();
        events.add("request", name, asked, by, vmId);
        return work.get().whenComplete((done, failure) -> {
            if (failure != null) {
                events.add("request", name, asked + " failed: " + Causes.text(failure), by, vmId);
            }
        });
    }
}
