package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.agent.DiskRelay;
import dev.stardust.vm.export.DiskSharingOp;
import dev.stardust.vm.guest.ExecInput;
import dev.stardust.vm.guest.FreePages;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.guest.GuestCopies;
import dev.stardust.vm.guest.GuestServices;
import dev.stardust.vm.guest.GuestSessions;
import dev.stardust.vm.guest.SecretStore;
import dev.stardust.vm.guest.SessionMigrations;
import dev.stardust.vm.worker.WorkerCodec;
import dev.stardust.vm.worker.Workers;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Guest services of a host: guest agent connections, exec sessions and file copies. It translates between the cluster's
 * messages and {@link GuestServices}, which does the work.
 */
public final class GuestWork implements AutoCloseable {
    private static final Duration DISK_REQUEST_TIMEOUT = Duration.ofSeconds(30);

    private final GuestServices services;

    /**
     * Creates the services.
     *
     * @param data the node's data directory
     * @param boots saves a cached boot when a guest's agent first responds
     */
    public GuestWork(Path data, GuestAgents.BootListener boots) {
        this(data, boots, () -> TimeUnit.NANOSECONDS.toMillis(System.nanoTime()));
    }

    GuestWork(Path data, GuestAgents.BootListener boots, LongSupplier clockMs) {
        services = new GuestServices(data, boots, clockMs);
    }

    /** Passes the disk sharing requests of guests to their workers. */
    public void relayDiskRequests(Workers workers) {
        agents().onSetUp((vm, agent) -> DiskRelay.start(agent, request -> workers.machine(vm)
                .orElseThrow()
                .request(DiskSharingOp.NAME, new DiskSharingOp.Payload(request), DISK_REQUEST_TIMEOUT)
                .thenApply(response -> WorkerCodec.fromTree(response, DiskSharingOp.Payload.class)
                        .bytes())));
    }

    /** Lets guests use the cluster's secrets. */
    public void useSecrets(SecretStore store) {
        agents().useSecrets(store);
    }

    /** See {@link FreePages#find}. */
    public CompletionStage<byte[]> freePages(String vm) {
        return FreePages.find(agents(), vm);
    }

    public GuestAgents agents() {
        return services.agents();
    }

    public SessionMigrations migrations() {
        return services.sessions().migrations();
    }

    /** Returns whether a client runs a command in the guest, is attached to it or copies a file. */
    public boolean hasClients(String vm) {
        return services.sessions().hasOpen(vm) || services.copies().hasOpen(vm);
    }

    /** See {@link GuestSessions#exitDelivered}. */
    public CompletionStage<Void> exitDelivered(String vm) {
        return services.sessions().exitDelivered(vm);
    }

    public GuestPart openSession(String vm, String id, GuestOrder order, long waitMs) {
        GuestSessions sessions = services.sessions();
        return GuestPart.of(
                order.attachesToMainCommand()
                        ? sessions.attach(vm, id, waitMs)
                        : sessions.exec(vm, id, order::toCommand, waitMs));
    }

    public CompletionStage<GuestPart> sendInput(String vm, String id, GuestInput input) {
        GuestSessions sessions = services.sessions();
        ExecInput exec = new ExecInput(input.bytes(), input.end(), input.signal(), input.columns(), input.rows());
        return (input.leave() ? sessions.leave(vm, id) : sessions.put(vm, id, exec)).thenApply(GuestPart::of);
    }

    public CompletionStage<GuestPart> fetchOutput(String vm, String id) {
        return services.sessions().fetch(vm, id).thenApply(GuestPart::of);
    }

    public CompletionStage<CopyPart> beginCopy(String vm, String id, CopyOrder order, long waitMs) {
        GuestCopies.Request request = new GuestCopies.Request(
                order.toGuest(), order.path(), order.source(), order.sizeBytes(), order.mode(), order.modifiedMs());
        return orFailed(services.copies().begin(vm, id, request, waitMs).thenApply(CopyPart::at));
    }

    public CompletionStage<CopyPart> continueCopy(String vm, String id, CopyStep step) {
        GuestCopies copies = services.copies();
        CompletionStage<CopyPart> part =
                switch (step.what()) {
                    case PUT -> copies.put(vm, id, step.offset(), step.data()).thenApply(CopyPart::at);
                    case FINISH ->
                        copies.finish(vm, id)
                                .thenApply(file -> file.map(done -> CopyPart.done(done.sizeBytes(), done.mode()))
                                        .orElse(CopyPart.at(0)));
                    case GET ->
                        copies.get(vm, id, step.offset())
                                .thenApply(read ->
                                        new CopyPart(read.data(), read.offset(), read.sizeBytes(), 0, false, ""));
                    case LEAVE -> copies.leave(vm, id).thenApply(closed -> CopyPart.at(0));
                };
        return orFailed(part);
    }

    private static CompletionStage<CopyPart> orFailed(CompletionStage<CopyPart> part) {
        return part.exceptionally(failure -> CopyPart.failed(Causes.text(failure)));
    }

    @Override
    public void close() {
        services.close();
    }
}
