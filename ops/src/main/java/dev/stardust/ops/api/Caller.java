package dev.stardust.ops.api;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.cluster.security.Grants;
import dev.stardust.cluster.security.Role;

/**
 * Who sent a request, and with which rights.
 *
 * @param token the name of a named token, {@link #ROOT}, or {@link #HOST}
 * @param id tells a token from an earlier one of its name
 * @param prefix the start of the names that the caller is limited to; empty for all names
 */
public record Caller(String token, String id, Role role, String prefix, Grants grants) {
    /** The name of the token in a node's token file. */
    public static final String ROOT = "root";

    /** The name of a node that has presented its host key. */
    public static final String HOST = "host";

    /** The holder of the root token, and code in the node's own process. */
    public static final Caller ADMINISTRATOR = new Caller(ROOT, ROOT, Role.ADMINISTRATOR, "", Grants.NONE);

    public static final Caller NODE = new Caller(HOST, HOST, Role.ADMINISTRATOR, "", Grants.NONE);

    public boolean isAdministrator() {
        return role == Role.ADMINISTRATOR;
    }

    public boolean isLimited() {
        return !prefix.isEmpty();
    }

    public boolean covers(String name) {
        return name.startsWith(prefix);
    }

    /** Returns the cluster network that the caller's VMs get instead of NAT, or null if they get NAT. */
    public String defaultNetwork() {
        return isAdministrator() || grants.nat()
                ? null
                : (prefix.isEmpty() || prefix.endsWith("-") ? prefix : prefix + "-") + "default";
    }

    /** Fails for a name outside the prefix. {@code what} is the kind of object, such as "VM". */
    public void requireCovered(String what, String name) {
        if (name != null && !covers(name)) {
            throw forbidden("is limited to names that start with '" + prefix + "', so it cannot use the " + what + " '"
                    + name.replaceAll("\\p{Cntrl}", "?") + "'");
        }
    }

    /** Returns the error for a missing right. {@code why} follows the token's name. */
    public ClusterException forbidden(String why) {
        return ClusterException.detailed(
                ErrorCode.REFUSED, "token " + token + " " + why, ErrorDetail.Kind.FORBIDDEN.detail());
    }
}
