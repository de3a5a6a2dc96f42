package dev.stardust.ops.workload.image;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.api.input.TempDirectory;
import dev.stardust.ops.api.input.UploadStore;
import dev.stardust.ops.resource.Images.Kernel;
import dev.stardust.ops.resource.Images.KernelImport;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.boot.KernelParts;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.StoredFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Imports Linux kernels and their modules. */
public record KernelImporter(
        Settings settings,
        UploadStore uploads,
        Supplier<StateCache> stateCache,
        Supplier<ChunkNode> chunkNode,
        Supplier<FileExecutor> io) {
    private static final int MAX_NAME = 40;

    /**
     * Imports a kernel: stores its files as chunks, then registers it in one transaction. The first kernel becomes the
     * default.
     */
    public CompletionStage<Kernel> importKernel(KernelImport request, Job job) {
        if (request.name() != null) {
            Names.require("a kernel", request.name());
        }
        Path file = Names.readable(settings, request.path());
        Path modules = request.modules() == null ? null : Names.readable(settings, request.modules());
        StateCache stateCache = this.stateCache.get();
        ChunkNode chunkNode = this.chunkNode.get();
        FileExecutor io = this.io.get();
        return stateCache
                .current()
                .thenApplyAsync(
                        state -> store(new ChunkedFileWriter(chunkNode), request.name(), file, modules, state, job), io)
                .thenCompose(this::register);
    }

    private record Stored(String name, KernelEntry kernel) {}

    private Stored store(ChunkedFileWriter ring, String asked, Path file, Path tree, ClusterState state, Job job) {
        if (asked != null) {
            requireNew(state, asked);
        }
        try (TempDirectory work = TempDirectory.create(settings)) {
            KernelParts parts = KernelParts.of(file, tree, work.path());
            String name = asked != null ? asked : nameOf(parts.version());
            requireNew(state, name);
            StoredFile kernel = ring.putKernel(parts.kernel(), job::progress);
            StoredFile modules = parts.modules() == null ? null : ring.put(parts.modules(), job::progress);
            String origin = Names.printable(file.getFileName().toString());
            uploads.deleteIfUploaded(file);
            if (tree != null) {
                uploads.deleteIfUploaded(tree);
            }
            return new Stored(name, new KernelEntry(parts.version(), kernel, modules, origin));
        } catch (IOException e) {
            throw new ClusterException(ErrorCode.REFUSED, e.getMessage() == null ? e.toString() : e.getMessage());
        }
    }

    private static String nameOf(String version) {
        String name = version.toLowerCase(Locale.ROOT).replaceAll("[^a-z0-9]+", "-");
        return name.substring(0, Math.min(name.length(), MAX_NAME));
    }

    private static void requireNew(ClusterState state, String name) {
        if (state.kernels().byName().containsKey(name)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "a kernel named " + name + " already exists: choose another name with --name");
        }
    }

    private CompletionStage<Kernel> register(Stored named) {
        return stateCache.get().change("registering kernel " + named.name(), state -> {
            requireNew(state, named.name());
            boolean first = state.kernels().standard() == null;
            List<Op> ops = new ArrayList<>(List.of(Kind.KERNELS.put(named.name(), named.kernel())));
            if (first) {
                ops.add(Kind.SETTINGS.put(Kind.DEFAULT_KERNEL, named.name()));
            }
            return new Change<>(
                    List.of(
                            state.unchanged(Kind.KERNELS, named.name()),
                            state.unchanged(Kind.SETTINGS, Kind.DEFAULT_KERNEL)),
                    ops,
                    KernelService.describe(named.name(), named.kernel(), first));
        });
    }
}
