package dev.stardust.ops.tools.build;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.registry.Login;
import dev.stardust.chunk.registry.LoginCheck;
import dev.stardust.chunk.registry.Reference;
import dev.stardust.chunk.registry.Registries;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.function.Function;

/** The part of the registry client that runs on the user's machine: names and logins. Only nodes pull and push. */
public final class ImageRegistries {
    public static final String HUB = "docker.io";

    private ImageRegistries() {}

    /** Returns a name with its registry and its tag. As in Docker, a digest replaces the tag. Fails for an invalid name. */
    public static String fullReference(String name) {
        Reference parsed = Reference.parse(name, HUB);
        return new Reference(
                        parsed.registry(),
                        parsed.repository(),
                        parsed.digest() == null ? parsed.tag() : null,
                        parsed.digest())
                .toString();
    }

    public static boolean hasRegistry(String name) {
        return Reference.hasRegistry(name);
    }

    /** See {@link Registries#isOnLoopback}. */
    public static boolean isOnLoopback(String reference) {
        return Registries.isOnLoopback(reference);
    }

    /** See {@link Registries#withPlainLoopback}. */
    public static <T> T withPlainLoopback(String reference, Function<Boolean, T> request) {
        return Registries.withPlainLoopback(reference, request);
    }

    /** Returns whether a registry accepts a login, which has either a password or an identity token. */
    public static boolean acceptsLogin(
            String host, String user, String password, String identityToken, HttpAccess web) {
        return withPlainLoopback(host, plain -> {
            try {
                return LoginCheck.accepts(host, plain, new Login(user, password, identityToken), web);
            } catch (IOException e) {
                throw new UncheckedIOException("cannot check the login at " + host + ": " + e.getMessage(), e);
            }
        });
    }
}
