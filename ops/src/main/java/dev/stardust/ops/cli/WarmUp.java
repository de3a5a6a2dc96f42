package dev.stardust.ops.cli;

import dev.stardust.chunk.http.Proxies;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Named;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.util.UUID;

/**
 * Shortens CLI start-up by loading the JSON, HTTP or chunk store classes on a background thread while picocli
 * initializes.
 */
final class WarmUp {
    private WarmUp() {}

    /** @param ofStore whether the command uses a local chunk store instead of a node */
    static void begin(boolean ofStore) {
        Proxies.configureJdk();
        Thread thread = new Thread(ofStore ? LocalStore::warmUp : WarmUp::request, "warm-up");
        thread.setDaemon(true);
        thread.setUncaughtExceptionHandler((failed, failure) -> {
            // The command will hit the same failure and report it.
        });
        thread.start();
    }

    /** Loads the classes that a request needs, without sending one. */
    private static void request() {
        try {
            Api.JSON.treeToValue(Api.JSON.readTree(Api.JSON.writeValueAsBytes(new Named(""))), Named.class);
            URI.create("http://localhost/").toURL().openConnection();
            var unused = UUID.randomUUID();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
