package dev.stardust.ops.resource;

import dev.stardust.cluster.security.Grants;
import dev.stardust.cluster.security.Role;
import java.util.List;

/** The API operations for named tokens and for the audit log. */
public final class Tokens {
    public static final Operation<Void, Token[]> LIST =
            Operation.get("/tokens", Token[].class, "List the named tokens, without their secrets.");

    public static final Operation<Create, Created> CREATE = Operation.post(
                    "/tokens", Create.class, Created.class, "Create a named token. Only this response contains it.")
            .withoutGcHold();

    public static final Operation<Void, Named> REVOKE = Operation.delete(
                    "/tokens/{token}", Named.class, "Revoke a named token on all hosts.")
            .withoutGcHold();

    public static final Operation<Void, Token> SELF = Operation.get(
                    "/whoami", Token.class, "Describe the caller's token.")
            .forViewers();

    public static final Operation<Void, Audit> AUDIT = Operation.get(
                    "/audit",
                    Audit.class,
                    "Return the latest records of all hosts' audit logs, oldest first. With ?local=true, only those of this host.")
            .withParameter("sinceMs", long.class)
            .withParameter("untilMs", long.class)
            .withParameter("token", String.class)
            .withParameter("limit", long.class)
            .withFlag("local");

    private Tokens() {}

    /**
     * A request for a token.
     *
     * @param seconds its lifetime; by default, it does not expire
     * @param prefix the start of the names that it is limited to; not for an administrator
     * @param grants only for an operator
     */
    public record Create(
            @Needed String name,
            @Needed @OneOf(constants = Role.class) String role,
            Integer seconds,
            String prefix,
            Grants grants) {}

    /**
     * A new token.
     *
     * @param fingerprint the SHA-256 of the public key of the cluster's CA, in hex
     */
    public record Created(String name, String token, String fingerprint) {
        /** Omits the token. */
        @Override
        public String toString() {
            return "token " + name;
        }
    }

    /**
     * A token without its secret. Times are in ISO 8601 format.
     *
     * @param prefix missing if the token is not limited
     * @param expires missing if it does not expire
     */
    public record Token(
            String name,
            @OneOf(constants = Role.class) String role,
            String prefix,
            Grants grants,
            String created,
            String createdBy,
            String expires,
            Boolean expired) {}

    /**
     * A part of the audit log.
     *
     * @param more whether earlier records were left out
     * @param silent the hosts that did not respond
     */
    public record Audit(List<AuditRecord> records, boolean more, List<String> silent) {}

    /**
     * One request, or its failure.
     *
     * @param token the name of the caller's token; missing if the token was not accepted
     * @param from the caller's address
     * @param user the user name that the client claims; it proves nothing
     * @param request the method and the path
     * @param name the object that the request's body names, if any
     */
    public record AuditRecord(
            String time,
            String host,
            String token,
            String from,
            String user,
            String request,
            String name,
            @OneOf({"accepted", "failed", "refused"}) String result,
            String message) {}
}
