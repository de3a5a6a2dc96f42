package dev.stardust.chunk.registry;

import dev.stardust.chunk.http.HttpAccess;
import java.io.IOException;

/** Asks an image registry whether it accepts a login, as {@code docker login} does. */
public final class LoginCheck {
    private LoginCheck() {}

    /**
     * Returns whether the registry accepts the login.
     *
     * @throws ClusterException if the registry or its token server gives no verdict
     */
    public static boolean accepts(String host, boolean plainHttp, Login login, HttpAccess access) throws IOException {
        Source registry = new Source(Reference.requireHost(host), "", plainHttp);
        return new RegistryClient(registry, login, "", access).acceptsLogin();
    }
}
