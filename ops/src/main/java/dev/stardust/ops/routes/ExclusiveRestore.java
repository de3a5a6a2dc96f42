package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.ops.member.FileWork;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Buckets.RestoreResult;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Runs one restore at a time in the cluster. A second restore would skip the VMs that the first is still starting, and
 * report success although they may fail. Thread-safe.
 */
final class ExclusiveRestore {
    /** The setting with the id of the host whose node runs a restore. It remains if that node is killed. */
    private static final String HOST = "restoring-host";

    private record Run(String backup, CompletableFuture<RestoreResult> result) {}

    private final AtomicReference<Run> running = new AtomicReference<>();

    /** Runs the restore. If this node is already restoring that backup, waits for that result instead. Blocks. */
    RestoreResult run(Member member, String backup, FileWork<RestoreResult> restore) {
        Run own = new Run(backup, new CompletableFuture<>());
        Run first = running.updateAndGet(other -> other == null ? own : other);
        if (!first.backup().equals(backup)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot restore backup " + backup + ": backup " + first.backup()
                            + " is being restored. Wait for its job in 'stardust job ls'");
        }
        if (first.equals(own)) {
            // The run is forgotten before its result is known, so that a retry after a failure starts a new run.
            var unused = own.result().completeAsync(() -> runAsOwner(member, backup, restore), Runnable::run);
        }
        return first.result().join();
    }

    private RestoreResult runAsOwner(Member member, String backup, FileWork<RestoreResult> restore) {
        String self = member.identity().hostId();
        try {
            member.catalog()
                    .change("claiming a restore", picture -> claim(picture, self, backup))
                    .toCompletableFuture()
                    .join();
            try {
                return FileWork.done(restore);
            } finally {
                member.catalog()
                        .change("releasing a restore", picture -> release(picture, self))
                        .exceptionally(failure -> null) // This node can still repeat the restore.
                        .toCompletableFuture()
                        .join();
            }
        } finally {
            running.set(null);
        }
    }

    private static Change<Void> claim(Picture picture, String self, String backup) {
        picture.find(Kind.SETTINGS, HOST)
                .filter(host -> !host.equals(self) && picture.living().contains(host))
                .map(picture::hostName)
                .ifPresent(other -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "cannot restore backup " + backup + ": a restore on " + other
                                    + " has not finished. Run the command on that host");
                });
        return new Change<>(
                List.of(picture.unchanged(Kind.SETTINGS, HOST)), List.of(Kind.SETTINGS.put(HOST, self)), null);
    }

    private static Change<Void> release(Picture picture, String self) {
        boolean own = picture.find(Kind.SETTINGS, HOST).filter(self::equals).isPresent();
        return new Change<>(
                List.of(picture.unchanged(Kind.SETTINGS, HOST)),
                own ? List.of(Kind.SETTINGS.delete(HOST)) : List.of(),
                null);
    }
}
