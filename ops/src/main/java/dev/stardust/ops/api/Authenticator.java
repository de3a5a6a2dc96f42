package dev.stardust.ops.api;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.cluster.security.NamedToken;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.ops.resource.Named;
import io.javalin.http.Context;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Finds out who has sent an HTTP request. Thread-safe. */
final class Authenticator {
    private static final String BEARER = "Bearer ";
    private static final String CERTIFICATES = "jakarta.servlet.request.X509Certificate";

    private static final String REDEEMED = "stardust.redeemed";

    final SignIns signIns;
    private final ApiAuth auth;
    private final FailedSignIns failures = new FailedSignIns(System::nanoTime);

    Authenticator(ApiAuth auth) {
        this.auth = auth;
        signIns = new SignIns(auth::token, Instant::now);
    }

    /** Returns the request's bearer token, or empty text. */
    static String token(Context ctx) {
        String header = ctx.header("Authorization");
        return header != null && header.startsWith(BEARER) ? header.substring(BEARER.length()) : "";
    }

    /** Returns the request's token, or the token that its ticket stands for. The first call uses the ticket up. */
    String credential(Context ctx) {
        String token = token(ctx);
        if (!SignIns.isTicket(token) || !ctx.path().equals("/v1" + Dashboard.SESSION.path())) {
            return token;
        }
        if (ctx.attribute(REDEEMED) == null) {
            ctx.attribute(REDEEMED, signIns.redeem(token).orElse(token));
        }
        return ctx.attribute(REDEEMED);
    }

    /** Returns a source of the request's caller, which throws once the caller's token or host key is no longer valid. */
    Supplier<Caller> callerOf(Context ctx) {
        X509Certificate certificate =
                ctx.req().getAttribute(CERTIFICATES) instanceof X509Certificate[] chain && chain.length > 0
                        ? chain[0]
                        : null;
        String token = credential(ctx);
        String address = ctx.ip();
        return () -> Optional.ofNullable(certificate)
                .flatMap(auth.access()::callerOf)
                .orElseGet(() -> signedIn(holderOf(token, address), token));
    }

    private Caller signedIn(Caller caller, String token) {
        if (signIns.expiryOf(token)
                .filter(expires -> auth.access().isSignedOut(caller, expires))
                .isPresent()) {
            throw ClusterException.detailed(
                    ErrorCode.REFUSED,
                    "this session was signed out: run 'stardust ui' again",
                    ErrorDetail.Kind.TOKEN_REJECTED.detail());
        }
        return caller;
    }

    CompletionStage<Named> signOut(Caller caller, String token) {
        Instant expires = signIns.expiryOf(token)
                .orElseThrow(
                        () -> new ClusterException(
                                ErrorCode.NOT_FOUND,
                                "cannot sign out: the request's token is not a session token. To end a token, run 'stardust token revoke'"));
        return auth.access().signOut(caller, expires).thenApply(ended -> new Named(caller.token()));
    }

    /** A valid token is never limited, so that nobody can lock its holder out. */
    private Caller holderOf(String given, String address) {
        String token = signIns.tokenIn(given).orElse(given);
        if (!token.isEmpty() && auth.isRootToken(token)) {
            return Caller.ADMINISTRATOR;
        }
        Optional<NamedToken> named = NamedToken.parse(token);
        return named.flatMap(auth.access()::callerOf).orElseThrow(() -> {
            if (!token.isEmpty() && !failures.add(address, token)) {
                return ClusterException.detailed(
                        ErrorCode.REFUSED,
                        "wrong API token, and too many others have come from " + address
                                + ": try again in a minute, or use a valid token",
                        ErrorDetail.Kind.TOO_MANY_FAILURES.detail());
            }
            return ClusterException.detailed(
                    ErrorCode.REFUSED,
                    named.isPresent()
                            ? named.get().whyRejected()
                            : SignIns.isTicket(token)
                                    ? "this sign-in link was already used or has expired: run 'stardust ui' again"
                                    : SignIns.isSession(token)
                                            ? "the session has expired, or the root token was rotated: run 'stardust ui' again"
                                            : "wrong or missing API token: pass the node's token file with --token-file or"
                                                    + " STARDUST_TOKEN_FILE. To use the systemd service, join the group 'stardust' and log in again",
                    ErrorDetail.Kind.TOKEN_REJECTED.detail());
        });
    }

    /** Whether the connection hides a token from the network, or the operator has accepted that it does not. */
    boolean mayCarryToken(Context ctx) {
        return ctx.req().isSecure()
                || auth.takesPlainText()
                || ctx.req().getRemoteAddr().equals(ctx.req().getLocalAddr())
                || ctx.req().getRemoteAddr().startsWith("127.");
    }
}
