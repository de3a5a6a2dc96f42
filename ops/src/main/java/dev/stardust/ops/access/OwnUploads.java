package dev.stardust.ops.access;

import dev.stardust.ops.api.Caller;
import dev.stardust.ops.resource.Uploads;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Keeps a caller who is no administrator to its own uploads. Any other path would be a file of the host. After a restart
 * of the node, a client claims its upload again by beginning it. Thread-safe.
 */
final class OwnUploads {
    /** More than a node holds at a time. */
    private static final int MAX_KNOWN = 1_000;

    private record Owner(String token, String path) {}

    private final Map<String, Owner> byId = new LinkedHashMap<>();

    /** Returns a request that the node cannot serve from its own disk, and that resumes no upload of another token. */
    static Uploads.File confined(Caller caller, Uploads.File file) {
        return new Uploads.File(
                file.file(),
                null,
                caller.id() + "\0" + file.path() + "\0" + file.mark(),
                file.image(),
                file.dataBytes());
    }

    synchronized void add(Caller caller, Uploads.State upload) {
        byId.remove(upload.upload());
        byId.put(upload.upload(), new Owner(caller.id(), upload.path()));
        if (byId.size() > MAX_KNOWN) {
            byId.remove(byId.keySet().iterator().next());
        }
    }

    synchronized void requireId(Caller caller, String upload) {
        if (upload != null
                && (!byId.containsKey(upload) || !byId.get(upload).token().equals(caller.id()))) {
            throw caller.forbidden("has not begun this upload since the node started: repeat the command");
        }
    }

    synchronized void requirePath(Caller caller, String path) {
        if (!byId.containsValue(new Owner(caller.id(), path))) {
            throw caller.forbidden("cannot make the node read a path or a URL: upload a local file instead");
        }
    }
}
