package dev.stardust.ops.cli.support;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.Secrets.Stored;
import java.io.ByteArrayInputStream;
import java.nio.file.Path;
import java.util.function.Function;

/** Sends the value of a secret to a node. */
public final class SecretUpload {
    /** A larger value is uploaded in parts. */
    private static final int INLINE_BYTES = 2 << 20;

    private SecretUpload() {}

    /** Stores a value without making it the current one. Without {@code store}, only looks for a version that has the value. */
    public static Stored stage(ApiClient client, String name, byte[] value, boolean directory, boolean store) {
        return send(
                client, value, directory, request -> client.askWith("store=" + store, Secrets.STAGE, request, name));
    }

    /** Makes a value available to the node, and sends the request that names it. */
    public static Stored send(
            ApiClient client, byte[] value, boolean directory, Function<Secrets.Value, Stored> request) {
        return value.length <= INLINE_BYTES
                ? request.apply(new Secrets.Value(value, null, directory))
                : Upload.to(
                        client,
                        new ByteArrayInputStream(value),
                        null,
                        path -> request.apply(new Secrets.Value(
                                null, Path.of(path).getParent().getFileName().toString(), directory)));
    }
}
