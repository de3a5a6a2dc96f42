package dev.stardust.ops.api.access;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Grants;
import dev.stardust.cluster.security.NamedToken;
import dev.stardust.cluster.security.Role;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.TokenEntry;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/**
 * Creates, lists and revokes named tokens.
 *
 * @param fingerprint supplies the fingerprint of the cluster's CA
 */
public record TokenService(Supplier<StateCache> stateCache, Supplier<TlsStage> tlsStage, Supplier<String> fingerprint) {
    private static final int MAX_TOKENS = 1_000;

    /** Leaves space for the rest of a name. */
    private static final Pattern PREFIX = Pattern.compile("[a-z0-9][a-z0-9-]{0,23}");

    public CompletionStage<Tokens.Token[]> list() {
        return stateCache.get().shown().thenApply(state -> state.all(Kind.TOKENS).entrySet().stream()
                .map(token -> describe(token.getKey(), token.getValue()))
                .toArray(Tokens.Token[]::new));
    }

    public Tokens.Token describe(Caller caller) {
        return caller.equals(Caller.ADMINISTRATOR) || caller.equals(Caller.NODE)
                ? new Tokens.Token(caller.token(), caller.role().label(), null, null, null, null, null, null)
                : describe(caller.token(), stateCache.get().now().require(Kind.TOKENS, "token", caller.token()));
    }

    private static Tokens.Token describe(String name, TokenEntry token) {
        return new Tokens.Token(
                name,
                token.role().label(),
                token.prefix().isEmpty() ? null : token.prefix(),
                token.role() == Role.OPERATOR ? token.grants() : null,
                token.created(),
                token.createdBy(),
                token.expiresMs() == null
                        ? null
                        : Instant.ofEpochMilli(token.expiresMs())
                                .truncatedTo(ChronoUnit.SECONDS)
                                .toString(),
                token.hasExpired(System.currentTimeMillis()) ? true : null);
    }

    public CompletionStage<Tokens.Created> create(Tokens.Create request, Caller by) {
        String name = request.name();
        if (!NamedToken.NAME.matcher(name).matches() || name.equals(Caller.ROOT) || name.equals(Caller.HOST)) {
            throw usage(
                    "the name of a token must be 1 to 40 characters from a-z, 0-9, _ and -, other than 'root' and 'host'");
        }
        NamedToken token = NamedToken.create(name);
        TokenEntry entry = entry(request, token, by);
        return stateCache.get().change("creating token " + name, state -> {
            requireTls(tlsStage.get(), state, "named tokens");
            if (state.find(Kind.TOKENS, name).isPresent()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "token " + name + " already exists: choose another name, or run 'stardust token revoke " + name
                                + "' first");
            }
            if (state.all(Kind.TOKENS).size() >= MAX_TOKENS) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "the cluster has " + MAX_TOKENS + " tokens, which is the limit: revoke the expired ones");
            }
            return new Change<>(
                    List.of(state.unchanged(Kind.TOKENS, name)),
                    List.of(Kind.TOKENS.put(name, entry)),
                    new Tokens.Created(name, token.text(), fingerprint.get()));
        });
    }

    /** Fails unless every host refuses plain text. */
    public static void requireTls(TlsStage tlsStage, ClusterState state, String what) {
        if (tlsStage.takesPlainText()
                || state.hosts().values().stream()
                        .anyMatch(host -> host.tlsStage().takesPlainText())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    what
                            + " need TLS, because without it anybody can control the cluster through the nodes' other ports: run 'stardust cluster secure' first");
        }
    }

    private static TokenEntry entry(Tokens.Create request, NamedToken token, Caller by) {
        Role role =
                Role.of(request.role()).orElseThrow(() -> usage("the role must be viewer, operator or administrator"));
        Grants grants = Objects.requireNonNullElse(request.grants(), Grants.NONE);
        grants.validate();
        if (role != Role.OPERATOR && !grants.equals(Grants.NONE)) {
            throw usage("only an operator's token takes grants: remove the --allow options, or use --role operator");
        }
        if (request.prefix() != null && role == Role.ADMINISTRATOR) {
            throw usage("an administrator's token cannot be limited: remove --prefix, or use --role operator");
        }
        if (request.prefix() != null && !PREFIX.matcher(request.prefix()).matches()) {
            throw usage("the prefix must be 1 to 24 characters from a-z, 0-9 and -, and cannot start with '-'");
        }
        if (request.seconds() != null && request.seconds() < 1) {
            throw usage("the lifetime of a token must be at least 1 second");
        }
        Instant now = Instant.now();
        return new TokenEntry(
                token.hash(),
                role,
                Objects.requireNonNullElse(request.prefix(), ""),
                grants,
                now.truncatedTo(ChronoUnit.SECONDS).toString(),
                by.token(),
                request.seconds() == null
                        ? null
                        : now.plusSeconds(request.seconds()).toEpochMilli());
    }

    private static ClusterException usage(String message) {
        return new ClusterException(ErrorCode.USAGE, message);
    }

    public CompletionStage<Named> revoke(String name) {
        if (name.equals(Caller.ROOT)) {
            throw usage("the root token cannot be revoked: replace it with 'stardust token rotate'");
        }
        return stateCache.get().change("revoking token " + name, state -> {
            state.require(Kind.TOKENS, "token", name);
            return new Change<>(
                    List.of(state.unchanged(Kind.TOKENS, name)),
                    List.of(Kind.TOKENS.delete(name), Kind.SIGN_OUTS.delete(name)),
                    new Named(name));
        });
    }
}
