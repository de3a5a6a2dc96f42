package dev.stardust.migration.postcopy;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.MigrationRecord;
import dev.stardust.vm.host.lifecycle.PostCopyVms;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The incoming post-copy migrations of a host. Thread-safe. */
public final class PostCopies implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PostCopies.class);

    private final PostCopy.Host host;
    private final Map<Attempt, PostCopy> active = new ConcurrentHashMap<>();

    public PostCopies(PostCopy.Host host) {
        this.host = host;
    }

    public PostCopyVms vms() {
        return host.vms();
    }

    /** Continues the migrations that the previous node process has left. Their guests may be blocked until then. */
    public void resume(KvState cluster) {
        for (String vm : host.workers().vms()) {
            try {
                cluster.get(MigrationRecord.key(vm))
                        .ifPresent(entry ->
                                of(MigrationRecord.parse(vm, entry.value()).attempt()));
            } catch (UncheckedIOException | IllegalArgumentException e) {
                LOG.warn("cannot continue the post-copy migration of VM {}: {}", vm, e.getMessage());
            }
        }
    }

    /** Returns the attempt's post-copy, and starts it if the VM's memory is incomplete. Blocks briefly. */
    public Optional<PostCopy> of(Attempt attempt) {
        return Optional.ofNullable(active.computeIfAbsent(attempt, first -> {
            try {
                return host.vms().isIncomplete(attempt.vm()) ? PostCopy.start(host, attempt) : null;
            } catch (IOException e) {
                throw new UncheckedIOException(Causes.text(e), e);
            }
        }));
    }

    /** Forgets an attempt that has ended, and stops its post-copy if that still runs. */
    public void end(Attempt attempt) {
        PostCopy copy = active.remove(attempt);
        if (copy != null && !copy.ended().toCompletableFuture().isDone()) {
            copy.abandon();
        }
    }

    @Override
    public void close() {
        active.values().forEach(PostCopy::suspend);
    }
}
