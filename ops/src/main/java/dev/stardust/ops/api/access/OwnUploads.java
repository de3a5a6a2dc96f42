package dev.stardust.ops.api.access;

import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.rights.SpecRights;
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

    /**
     * Returns a request that the node cannot serve from its own disk, and that resumes no upload of another token. The
     * caller may only ask whether the node sees a directory that its VMs may share.
     */
    static Uploads.File confined(Caller caller, Uploads.File file) {
        if (file.file().equals(Uploads.File.SHARED_DIRECTORY) && file.path() != null) {
            SpecRights.requireDirectory(caller, file.path());
            return new Uploads.File(file.file(), file.path(), file.mark(), null, 0);
        }
        return new Uploads.File(
                file.file(),
                null,
                caller.id() + "\0" + file.path() + "\0" + file.mark(),
                file.image(),
                file.dataBytes());
    }

    synchronized void add(Caller caller, Uploads.State upload) {
        if (upload.upload() == null) {
            return; // The path is the host's own, which the caller may share but not import.
        }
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
