package dev.stardust.ops.backup;

import dev.stardust.chunk.s3.BucketEntry;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.ops.member.FileWork;
import dev.stardust.ops.member.Identity;
import dev.stardust.ops.resource.Buckets.RestoreResult;
import dev.stardust.ops.resource.Buckets.RestoreSelection;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs one restore at a time in the cluster. A second restore would skip the VMs that the first is still starting, and
 * report success although they may fail. Thread-safe.
 */
final class ExclusiveRestore {
    private static final Logger LOG = LoggerFactory.getLogger(ExclusiveRestore.class);

    /** The setting that names the node process that runs a restore. It no longer counts once that process has exited. */
    private static final String HOST = "restoring-host";

    private record Run(BucketEntry source, RestoreSelection only, CompletableFuture<RestoreResult> result) {}

    private final AtomicReference<Run> running = new AtomicReference<>();

    /** Runs the restore. If this node is already restoring that backup, waits for that result instead. Blocks. */
    RestoreResult run(
            Identity identity,
            Catalog catalog,
            BucketEntry source,
            RestoreSelection only,
            FileWork<RestoreResult> restore) {
        String backup = source.backup();
        Run own = new Run(source, only, new CompletableFuture<>());
        Run first = running.updateAndGet(other -> other == null ? own : other);
        if (!first.source().equals(source) || !Objects.equals(first.only(), only)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot restore backup " + backup
                            + ": another restore is running. Wait for its job in 'stardust job ls'");
        }
        if (first.equals(own)) {
            // The run is forgotten before its result is known, so that a retry after a failure starts a new run.
            var unused =
                    own.result().completeAsync(() -> runAsOwner(identity, catalog, backup, restore), Runnable::run);
        }
        return first.result().join();
    }

    private RestoreResult runAsOwner(
            Identity identity, Catalog catalog, String backup, FileWork<RestoreResult> restore) {
        String self = identity.hostId();
        try {
            catalog.change("claiming a restore", picture -> claim(picture, self, backup))
                    .toCompletableFuture()
                    .join();
            try {
                return FileWork.done(restore);
            } finally {
                catalog.change("releasing a restore", picture -> release(picture, self))
                        .exceptionally(failure -> {
                            LOG.warn("other hosts refuse restores until this node restarts or restores again", failure);
                            return null;
                        })
                        .toCompletableFuture()
                        .join();
            }
        } finally {
            running.set(null);
        }
    }

    private static Change<Void> claim(Picture picture, String self, String backup) {
        for (String host : picture.living()) {
            if (!host.equals(self) && isClaimedBy(picture, host)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot restore backup " + backup + ": a restore is running on " + picture.hostName(host)
                                + ". Wait for its job in 'stardust job ls' on that host");
            }
        }
        return new Change<>(
                List.of(picture.unchanged(Kind.SETTINGS, HOST)),
                List.of(Kind.SETTINGS.put(HOST, process(picture, self))),
                null);
    }

    private static Change<Void> release(Picture picture, String self) {
        return new Change<>(
                List.of(picture.unchanged(Kind.SETTINGS, HOST)),
                isClaimedBy(picture, self) ? List.of(Kind.SETTINGS.delete(HOST)) : List.of(),
                null);
    }

    private static boolean isClaimedBy(Picture picture, String host) {
        return picture.find(Kind.SETTINGS, HOST).equals(Optional.of(process(picture, host)));
    }

    /** The value of a host's lease is new after each start of its node. */
    private static String process(Picture picture, String host) {
        return host + " " + picture.find(Kind.ALIVE, host).orElse("");
    }
}
