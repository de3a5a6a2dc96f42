package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.service.VmHost;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Saves the records of one VM in order, so that the latest one wins. Confined to the thread of its {@link VmActor}. */
final class RecordWriter {
    private static final Logger LOG = LoggerFactory.getLogger(RecordWriter.class);

    private final VmHost host;
    private CompletionStage<Void> last = CompletableFuture.completedFuture(null);

    RecordWriter(VmHost host) {
        this.host = host;
    }

    /** Completes when all writes so far have finished. Never fails. */
    CompletionStage<Void> idle() {
        return last.exceptionally(failure -> null);
    }

    /** Makes later writes wait for {@code write}, which must itself have waited for {@link #idle}. */
    void append(CompletionStage<Void> write) {
        last = write;
    }

    /** Changes the record that the earlier writes leave. A failure is only logged. */
    void update(String vm, UnaryOperator<VmRecord> change) {
        append(idle().thenCompose(done -> host.find(vm))
                .thenCompose(saved ->
                        saved.map(change).map(host::save).orElseGet(() -> CompletableFuture.completedStage(null))));
        whenWritten(vm, () -> {});
    }

    /** Saves a record and then runs {@code then}, on any thread. A failure is only logged. */
    void save(VmRecord record, Runnable then) {
        append(idle().thenCompose(done -> host.save(record)));
        whenWritten(record.name(), then);
    }

    private void whenWritten(String vm, Runnable then) {
        last.whenComplete((saved, failure) -> {
            if (failure != null) {
                LOG.warn("cannot save the state of VM {} to the data directory", vm, failure);
            }
            then.run();
        });
    }
}
