package dev.stardust.vm.host.hook;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.storage.VmMirrors;
import dev.stardust.vm.storage.mirror.HostMirrors;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * The mirrors of a VM's disks and volumes. A migration sends none of their blocks: the target becomes a standby first, and
 * the primary after the commit.
 */
record MirrorHook(HostServices host) implements VmHook {
    /** A wait for a copy can take hours, so it must not occupy the host's blocking pool. */
    private static final BlockingTasks WAITS =
            new BlockingTasks(Background.shared().executor("mirror-wait"));

    /** An extra field in the JSON of a migration offer: the mirrors that the VM writes to. */
    record Offer(List<String> mirrors) {
        static List<String> in(String offer) {
            return Objects.requireNonNullElse(Json.read(offer, Offer.class).mirrors(), List.of());
        }
    }

    private Optional<VmMirrors> of(ResolvedSpec vm) {
        return host.mirrors()
                .filter(mirrors -> !Mirrors.namesOf(vm).isEmpty())
                .map(mirrors -> new VmMirrors(mirrors, vm));
    }

    @Override
    public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        VmMirrors mirrors = of(start.vm().spec()).orElse(null);
        if (mirrors == null) {
            return next.apply(start);
        }
        boolean incoming = start.source().continuesGuest() && !(start.source() instanceof StartSource.Wake);
        return WAITS.get(() -> mirrors.holdForStart(!incoming))
                .thenCompose(holds -> CompletableFuture.completedStage(start)
                        .thenCompose(next)
                        .whenComplete((machine, failure) -> holds.close()));
    }

    @Override
    public CompletionStage<?> outgoing(ResolvedSpec vm, ObjectNode offer) {
        return of(vm).<CompletionStage<?>>map(mirrors ->
                        host.blocking().run(() -> offer.setAll((ObjectNode) Json.tree(new Offer(mirrors.written())))))
                .orElse(CompletableFuture.completedStage(null));
    }

    @Override
    public CompletionStage<?> incoming(Move move, String offer) {
        List<String> names = Offer.in(offer);
        if (names.isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        HostMirrors mirrors = host.mirrors().orElseThrow();
        return move.stateCache()
                .current()
                .thenCompose(state -> WAITS.run(() -> {
                    for (String name : names) {
                        if (!Mirrors.namesOf(move.vm().spec()).contains(name)
                                || state.find(Kind.MIRRORS, name).isEmpty()) {
                            throw new IOException("the source has offered an unknown replicated disk: try again");
                        }
                        mirrors.awaitCopy(name, true);
                    }
                }));
    }

    @Override
    public CompletionStage<?> arrived(Move move) {
        return of(move.vm().spec())
                .<CompletionStage<?>>map(mirrors -> WAITS.run(mirrors::awaitWorker))
                .orElse(CompletableFuture.completedStage(null));
    }

    @Override
    public VmRecord recover(VmRecord vm, boolean running) {
        if (running) {
            of(vm.spec()).ifPresent(VmMirrors::announce);
        }
        return vm;
    }

    @Override
    public void delete(String vm, Step next) throws IOException {
        HostMirrors mirrors = host.mirrors().orElse(null);
        if (mirrors == null) {
            next.run();
            return;
        }
        VmMirrors.Holds vacated = VmMirrors.vacateDisks(mirrors, vm);
        try (vacated) {
            next.run();
        }
    }
}
