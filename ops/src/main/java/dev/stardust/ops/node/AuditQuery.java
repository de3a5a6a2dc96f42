package dev.stardust.ops.node;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.access.AuditLog;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.vm.state.ClusterState;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Reads the audit logs of all hosts over HTTP, which needs no quorum. Calls block. */
record AuditQuery(ClusterSession session, NodeKeys keys, AuditLog log) {
    private static final int USUAL_LIMIT = 100;
    private static final int MAX_LIMIT = 10_000;
    private static final long TIMEOUT_S = 30;

    Tokens.Audit read(Call<Void> call) throws IOException {
        long limit = call.all("limit").isEmpty() ? USUAL_LIMIT : call.number("limit");
        if (limit < 1 || limit > MAX_LIMIT) {
            throw new ClusterException(ErrorCode.USAGE, "the limit must be from 1 to " + MAX_LIMIT + " records");
        }
        ClusterState state = session.clusterState();
        String query = Stream.of("sinceMs", "untilMs", "token", "limit")
                .filter(name -> !call.all(name).isEmpty())
                .map(name -> "&" + name + "=" + ApiClient.escape(call.word(name)))
                .collect(Collectors.joining("", "local=true", ""));
        Map<String, CompletableFuture<Tokens.Audit>> others = new TreeMap<>();
        if (!call.is("local")) {
            new Peers(session, keys)
                    .others(state)
                    .forEach((host, address) -> others.put(
                            state.hostName(host),
                            Peers.inBackground(() -> keys.client(address).askWith(query, Tokens.AUDIT, null))
                                    .completeOnTimeout(null, TIMEOUT_S, TimeUnit.SECONDS)
                                    .exceptionally(silent -> null)));
        }
        List<Tokens.AuditRecord> records = new ArrayList<>(log.read(
                Instant.ofEpochMilli(call.number("sinceMs")),
                call.all("untilMs").isEmpty() ? Instant.MAX : Instant.ofEpochMilli(call.number("untilMs")),
                call.word("token", null),
                (int) limit + 1));
        List<Tokens.Audit> parts = others.values().stream()
                .map(CompletableFuture::join)
                .filter(Objects::nonNull)
                .toList();
        parts.forEach(part -> records.addAll(part.records()));
        records.sort(Comparator.comparing(record -> Instant.parse(record.time())));
        return new Tokens.Audit(
                records.subList(Math.max(0, records.size() - (int) limit), records.size()),
                records.size() > limit || parts.stream().anyMatch(Tokens.Audit::more),
                others.keySet().stream()
                        .filter(host -> others.get(host).join() == null)
                        .toList());
    }
}
