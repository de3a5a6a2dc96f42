package dev.stardust.ops.cli;

import dev.stardust.chunk.http.Proxies;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Named;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.util.UUID;

/** Loads what a command will need beside picocli, which takes as long to begin. */
final class WarmUp {
    private WarmUp() {}

    /** @param ofStore whether the command works on a store, and asks no node */
    static void begin(boolean ofStore) {
        Proxies.configureJdk();
        Thread thread = new Thread(ofStore ? LocalStore::warmUp : WarmUp::request, "warm-up");
        thread.setDaemon(true);
        thread.setUncaughtExceptionHandler((failed, failure) -> {
            // The command will meet the same, and tell it.
        });
        thread.start();
    }

    /** Loads what a request takes; none is made. */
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
