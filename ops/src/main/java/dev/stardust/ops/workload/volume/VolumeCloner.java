package dev.stardust.ops.workload.volume;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VolumeEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Creates new volumes as clones of a volume snapshot, or of the current contents of another volume. */
public record VolumeCloner(Supplier<StateCache> stateCache, VolumeContents contents) {

    public CompletionStage<Volume[]> createClones(String of, Volumes.Copies request) {
        List<String> names = request.names();
        Names.requireCloneNames(names);
        return stateCache.get().current().thenCompose(state -> {
            String near = state.find(Kind.VOLUMES, of.replaceFirst("@.*", ""))
                    .map(VolumeEntry::host)
                    .filter(state.living()::contains)
                    .orElse(null);
            String host = contents.hostForNew(state, names, request.host() == null ? near : request.host());
            return contents.read(state, of).thenCompose(kept -> {
                VolumeEntry copy =
                        new VolumeEntry(host, kept.sizeMib(), kept.content()).withMountable(kept.mountable() != null);
                List<Volume> made = new ArrayList<>();
                CompletionStage<?> all = CompletableFuture.completedStage(null);
                for (String name : names) {
                    all = all.thenCompose(
                                    before -> contents.create(state, name, copy).exceptionally(failure -> {
                                        throw reportingCreated(failure, names.subList(0, made.size()));
                                    }))
                            .thenAccept(made::add);
                }
                return all.thenApply(done -> made.toArray(Volume[]::new));
            });
        });
    }

    /** Adds to the failure of one clone which clones were created before it. */
    static ClusterException reportingCreated(Throwable failure, List<String> created) {
        Throwable cause = Causes.of(failure);

        return new ClusterException(
                cause instanceof ClusterException known ? known.code() : ErrorCode.INTERNAL,
                Causes.text(cause)
                        + (created.isEmpty() ? "" : "; these clones were created: " + String.join(", ", created)),
                cause);
    }
}
