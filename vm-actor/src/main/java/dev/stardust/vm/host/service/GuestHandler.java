package dev.stardust.vm.host.service;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.guest.ExecInput;
import dev.stardust.vm.guest.FreePages;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.guest.GuestCopies;
import dev.stardust.vm.guest.GuestServices;
import dev.stardust.vm.guest.GuestSessions;
import dev.stardust.vm.guest.SecretStore;
import dev.stardust.vm.guest.SessionMigrations;
import dev.stardust.vm.guest.agent.DiskRelay;
import dev.stardust.vm.host.CopyRequest;
import dev.stardust.vm.host.CopyResponse;
import dev.stardust.vm.host.CopyStep;
import dev.stardust.vm.host.ExecOutput;
import dev.stardust.vm.host.ExecRequest;
import dev.stardust.vm.host.GuestInput;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.protocol.DiskSharingOp;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Guest services of a host: guest agent connections, exec sessions and file copies. It translates between the cluster's
 * messages and {@link GuestServices}, which does the work.
 */
public final class GuestHandler implements AutoCloseable {
    private static final Duration DISK_REQUEST_TIMEOUT = Duration.ofSeconds(30);

    private final GuestServices services;

    /**
     * Creates the services.
     *
     * @param data the node's data directory
     * @param boots saves a cached boot when a guest's agent first responds
     */
    public GuestHandler(Path data, GuestAgents.BootListener boots) {
        this(data, boots, () -> TimeUnit.NANOSECONDS.toMillis(System.nanoTime()));
    }

    GuestHandler(Path data, GuestAgents.BootListener boots, LongSupplier clockMs) {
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

    public ExecOutput openSession(String vm, String id, ExecRequest order, long waitMs) {
        GuestSessions sessions = services.sessions();
        return ExecOutput.of(
                order.attachesToMainCommand()
                        ? sessions.attach(vm, id, waitMs)
                        : sessions.exec(vm, id, order::toCommand, waitMs));
    }

    public CompletionStage<ExecOutput> sendInput(String vm, String id, GuestInput input) {
        GuestSessions sessions = services.sessions();
        ExecInput exec = new ExecInput(input.bytes(), input.end(), input.signal(), input.columns(), input.rows());
        return (input.leave() ? sessions.leave(vm, id) : sessions.put(vm, id, exec)).thenApply(ExecOutput::of);
    }

    public CompletionStage<ExecOutput> fetchOutput(String vm, String id) {
        return services.sessions().fetch(vm, id).thenApply(ExecOutput::of);
    }

    public CompletionStage<CopyResponse> beginCopy(String vm, String id, CopyRequest order, long waitMs) {
        GuestCopies.Request request = new GuestCopies.Request(
                order.toGuest(), order.path(), order.source(), order.sizeBytes(), order.mode(), order.modifiedMs());
        return orFailed(services.copies().begin(vm, id, request, waitMs).thenApply(CopyResponse::at));
    }

    public CompletionStage<CopyResponse> continueCopy(String vm, String id, CopyStep step) {
        GuestCopies copies = services.copies();
        CompletionStage<CopyResponse> part =
                switch (step.what()) {
                    case PUT -> copies.put(vm, id, step.offset(), step.data()).thenApply(CopyResponse::at);
                    case FINISH ->
                        copies.finish(vm, id)
                                .thenApply(file -> file.map(done -> CopyResponse.done(done.sizeBytes(), done.mode()))
                                        .orElse(CopyResponse.at(0)));
                    case GET ->
                        copies.get(vm, id, step.offset())
                                .thenApply(read ->
                                        new CopyResponse(read.data(), read.offset(), read.sizeBytes(), 0, false, ""));
                    case LEAVE -> copies.leave(vm, id).thenApply(closed -> CopyResponse.at(0));
                };
        return orFailed(part);
    }

    private static CompletionStage<CopyResponse> orFailed(CompletionStage<CopyResponse> part) {
        return part.exceptionally(failure -> CopyResponse.failed(Causes.text(failure)));
    }

    @Override
    public void close() {
        services.close();
    }
}
