package dev.stardust.ops.workload.image;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.LayeredDisk;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.registry.ImageArchive;
import dev.stardust.chunk.registry.ImagePush;
import dev.stardust.chunk.registry.Reference;
import dev.stardust.chunk.registry.Source;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.api.input.TempDirectory;
import dev.stardust.ops.api.input.UploadStore;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Archive;
import dev.stardust.ops.resource.Images.Pushed;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Pushes images to OCI registries, and saves them as Docker archives. */
public record ImageExporter(
        Settings settings,
        UploadStore uploads,
        Supplier<StateCache> stateCache,
        Supplier<ChunkNode> chunkNode,
        JobTracker jobs,
        HttpAccess web) {
    public CompletionStage<Pushed> push(String name, Images.Push request) {
        ChunkNode chunkNode = this.chunkNode.get();
        return stateCache
                .get()
                .current()
                .thenCompose(state ->
                        jobs.run(Limit.REGISTRY, () -> push(chunkNode, name, ImageService.find(state, name), request)));
    }

    private Pushed push(ChunkNode chunkNode, String name, ImageEntry image, Images.Push request) {
        if (request.target() == null && image.reference() == null) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "cannot push image " + name
                            + " without a target: it was not pulled from a registry. Give the target as HOST/NAME:TAG");
        }
        Reference target =
                settings.registries().reference(request.target() == null ? image.reference() : request.target());
        if (target.tag() == null) {
            throw new ClusterException(
                    ErrorCode.USAGE, "cannot push to " + target + ": the target must have a tag, not a digest");
        }
        requireContainerImage(name, image);
        Source home = settings.registries().home(target, request.plainHttp());
        try (TempDirectory work = TempDirectory.create(settings)) {
            ObjectNode run = OciConfig.of(image);
            ImagePush packed = image.layered()
                    ? new ImagePush(layeredDisk(chunkNode, image), run, work.path())
                    : new ImagePush(rawCopy(chunkNode, image, work), run, work.path());
            ImagePush.Pushed pushed = packed.to(
                    home, target.tag(), RegistryPuller.logins(request.logins()).get(home.toString()), web);
            return new Pushed(target.toString(), pushed.digest(), pushed.sentBytes());
        } catch (IOException e) {
            throw RegistryPuller.failure("pushing " + name, e);
        }
    }

    private static LayeredDisk layeredDisk(ChunkNode chunkNode, ImageEntry image) throws IOException {
        return LayeredDisk.fetch(ChunkId.ofHex(image.manifest()), chunkNode.tier());
    }

    private static Path rawCopy(ChunkNode chunkNode, ImageEntry image, TempDirectory work) throws IOException {
        Path disk = work.path().resolve("disk.raw");
        chunkNode.tier().copy(ChunkId.ofHex(image.manifest()), disk);
        return disk;
    }

    private static void requireContainerImage(String name, ImageEntry image) {
        if (image.boot() == null
                || !ImageBoot.WHOLE_DISK.equals(image.boot().root())
                || !(image.layered() || image.boot().rootType().startsWith("ext"))) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot push or save " + name
                            + ": it is not a container image. Its root must be an ext4 filesystem that fills the whole disk");
        }
    }

    public CompletionStage<Archive> archive(String name) {
        ChunkNode chunkNode = this.chunkNode.get();
        return stateCache
                .get()
                .current()
                .thenCompose(state ->
                        jobs.run(Limit.REGISTRY, () -> archive(chunkNode, name, ImageService.find(state, name))));
    }

    private Archive archive(ChunkNode chunkNode, String name, ImageEntry image) {
        requireContainerImage(name, image);
        try (TempDirectory work = TempDirectory.create(settings)) {

            Uploads.State file = uploads.begin(
                    new Uploads.File(name + ".tar", null, UUID.randomUUID().toString(), null, 0));
            Path target = Path.of(file.path());
            try {
                ObjectNode run = OciConfig.of(image);
                if (image.layered()) {
                    ImageArchive.write(layeredDisk(chunkNode, image), run, savedName(name, image), work.path(), target);
                } else {
                    ImageArchive.write(
                            rawCopy(chunkNode, image, work), run, savedName(name, image), work.path(), target);
                }
                return new Archive(file.upload(), Files.size(target));
            } catch (IOException | RuntimeException e) {
                uploads.deleteIfUploaded(target);
                throw e;
            }
        } catch (IOException e) {
            throw RegistryPuller.failure("saving " + name, e);
        }
    }

    /**
     * Returns the name to write into the archive: the image's registry reference, unless the image has another name
     * here.
     */
    private String savedName(String name, ImageEntry image) {
        if (image.reference() != null) {
            Reference reference = settings.registries().reference(image.reference());
            if (reference.tag() != null && reference.imageName().equals(name)) {
                return reference.toString();
            }
        }
        return name + ":latest";
    }
}
