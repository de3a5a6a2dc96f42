package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.s3.BucketEntry;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.resource.Buckets.RestoreResult;
import dev.stardust.ops.resource.Buckets.RestoreSelection;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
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
            StateCache stateCache,
            BucketEntry source,
            RestoreSelection only,
            FileTask<RestoreResult> restore) {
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
                    own.result().completeAsync(() -> runAsOwner(identity, stateCache, backup, restore), Runnable::run);
        }
        return first.result().join();
    }

    private RestoreResult runAsOwner(
            Identity identity, StateCache stateCache, String backup, FileTask<RestoreResult> restore) {
        String self = identity.hostId();
        try {
            stateCache
                    .change("claiming a restore", state -> claim(state, self, backup))
                    .toCompletableFuture()
                    .join();
            try {
                return FileTask.done(restore);
            } finally {
                stateCache
                        .change("releasing a restore", state -> release(state, self))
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

    private static Change<Void> claim(ClusterState state, String self, String backup) {
        for (String host : state.living()) {
            if (!host.equals(self) && isClaimedBy(state, host)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot restore backup " + backup + ": a restore is running on " + state.hostName(host)
                                + ". Wait for its job in 'stardust job ls' on that host");
            }
        }
        return new Change<>(
                List.of(state.unchanged(Kind.SETTINGS, HOST)),
                List.of(Kind.SETTINGS.put(HOST, process(state, self))),
                null);
    }

    private static Change<Void> release(ClusterState state, String self) {
        return new Change<>(
                List.of(state.unchanged(Kind.SETTINGS, HOST)),
                isClaimedBy(state, self) ? List.of(Kind.SETTINGS.delete(HOST)) : List.of(),
                null);
    }

    private static boolean isClaimedBy(ClusterState state, String host) {
        return state.find(Kind.SETTINGS, HOST).equals(Optional.of(process(state, host)));
    }

    /** The value of a host's lease is new after each start of its node. */
    private static String process(ClusterState state, String host) {
        return host + " " + state.find(Kind.ALIVE, host).orElse("");
    }
}
