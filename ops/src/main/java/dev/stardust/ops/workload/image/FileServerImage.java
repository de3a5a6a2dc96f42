package dev.stardust.ops.workload.image;

import dev.stardust.chunk.format.ArchiveImage;
import dev.stardust.chunk.format.Ext4;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.input.TempDirectory;
import dev.stardust.vm.boot.BootRequest;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.FileServers;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;

/** Creates the empty root disk of file servers when a deployment first needs it. */
public record FileServerImage(ImageImports imports) {
    private static final long SIZE_BYTES = 160L << 20;
    private static final UUID ID = UUID.nameUUIDFromBytes(FileServers.IMAGE.getBytes(StandardCharsets.UTF_8));
    private static final BootRequest BOOT = new BootRequest(
            BootRequest.Mode.WANTED, null, ImageBoot.WHOLE_DISK, ImageBoot.EXT4, ImageBoot.AGENT, "", List.of());

    /** Returns the cluster state, which has the image if the file needs it. */
    public CompletionStage<ClusterState> providedFor(DeploymentSpec file) {
        StateCache stateCache = imports.stateCache().get();
        return stateCache.current().thenCompose(state -> {
            if (exists(state) || file.vms().stream().noneMatch(vm -> vm.extras().fileServer())) {
                return CompletableFuture.completedStage(state);
            }
            return CompletableFuture.supplyAsync(
                            () -> store(state), imports.io().get())
                    .thenCompose(stored -> imports.register(FileServers.IMAGE, stored))
                    // Another request may have registered it meanwhile.
                    .handle((done, failure) -> stateCache
                            .current()
                            .thenCompose(now -> failure == null || exists(now)
                                    ? CompletableFuture.completedStage(now)
                                    : CompletableFuture.<ClusterState>failedStage(failure)))
                    .thenCompose(stage -> stage);
        });
    }

    public static boolean exists(ClusterState state) {
        return state.find(Kind.IMAGES, FileServers.IMAGE).isPresent();
    }

    private ImageImports.Stored store(ClusterState state) {
        try (TempDirectory work = TempDirectory.create(imports.settings())) {
            Path tar = work.path().resolve("root.tar");
            try (TarArchiveOutputStream out = new TarArchiveOutputStream(Files.newOutputStream(tar))) {
                for (String directory : List.of("dev/", "etc/", "proc/", "run/", "sys/", "tmp/")) {
                    out.putArchiveEntry(new TarArchiveEntry(directory));
                    out.closeArchiveEntry();
                }
            }
            Path disk = Files.createFile(work.path().resolve(FileServers.IMAGE + ".ext4"));
            ArchiveImage.make(tar, disk, work.path(), new Ext4.Shape(SIZE_BYTES, ID));
            return imports.store(disk, FileServers.IMAGE, BOOT, LayerChoice.FLAT, state, new Job(FileServers.IMAGE));
        } catch (IOException e) {
            throw new UncheckedIOException("cannot create the root disk of file servers: " + e.getMessage(), e);
        }
    }
}
