package dev.stardust.ops.routes;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.LayeredDisk;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.oci.ImageArchive;
import dev.stardust.chunk.oci.ImagePush;
import dev.stardust.chunk.oci.LayerCache;
import dev.stardust.chunk.oci.Login;
import dev.stardust.chunk.oci.Reference;
import dev.stardust.chunk.oci.Registries;
import dev.stardust.chunk.oci.RemoteImage;
import dev.stardust.chunk.oci.Source;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Failures;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Archive;
import dev.stardust.ops.resource.Images.Imported;
import dev.stardust.ops.resource.Images.Pushed;
import dev.stardust.ops.resource.Images.Sought;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.vm.catalog.ImageBoot;
import dev.stardust.vm.catalog.ImageEntry;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.image.BootRequest;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.spec.EditDistance;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Supplier;

/**
 * Handles the API requests that pull and push OCI images and save them as Docker archives. Registry credentials are
 * kept only for the duration of a request.
 */
final class RegistryRoutes {
    private static final int AT_ONCE = 4;

    private final Settings settings;
    private final UploadStore uploads;
    private final Supplier<Member> node;
    private final ImageRoutes images;

    /** By directory, which changes when the host is encrypted. */
    private final Map<Path, LayerCache> caches = new ConcurrentHashMap<>();

    private final HttpAccess web;

    /** A separate pool, so that a slow registry cannot delay the I/O that VMs wait for. */
    private final ExecutorService threads = Executors.newFixedThreadPool(AT_ONCE, work -> {
        Thread thread = new Thread(work, "registries");
        thread.setDaemon(true);
        return thread;
    });

    RegistryRoutes(Settings settings, UploadStore uploads, Supplier<Member> node, ImageRoutes images) {
        this.settings = settings;
        this.uploads = uploads;
        this.node = node;
        this.images = images;

        web = new HttpAccess(System.getenv(), settings.data());
    }

    void addTo(Routes routes) {
        routes.on(Images.SEEK, call -> {
                    String name = call.all("name").stream().findFirst().orElse("");
                    return node.get().catalog().shown().thenApply(picture -> resolve(picture, name, call.is("remote")));
                })
                .on(Images.PULL, call -> pull(call.body(), call.job()))
                .on(Images.PUSH, call -> push(call.word("image"), call.body()))
                .on(Images.ARCHIVE, call -> archive(call.word("image")));
    }

    private Sought resolve(Picture picture, String name, boolean remote) {
        Map<String, ImageEntry> all = picture.all(Kind.IMAGES);
        ImageEntry local = remote ? null : all.get(name);
        if (local != null && local.reference() == null) {
            return new Sought(name, null, name, List.of(), true, "");
        }
        Registries registries = settings.registries();
        Reference reference = registries.reference(local == null ? name : local.reference());
        String here = all.entrySet().stream()
                .filter(image -> isOf(image.getValue(), reference))
                .map(Map.Entry::getKey)
                .findFirst()
                .orElse(null);
        return new Sought(
                local == null ? here : name,
                reference.toString(),
                reference.imageName(),
                registries.sources(reference, false).stream()
                        .map(Source::toString)
                        .toList(),
                local != null || registries.tell(name),
                EditDistance.hint(reference.imageName(), all.keySet()));
    }

    private static boolean isOf(ImageEntry image, Reference reference) {
        return reference.toString().equals(image.reference());
    }

    private CompletionStage<Imported> pull(Images.Pull request, Job job) {
        Reference reference = settings.registries().reference(request.reference());
        String name = request.name() == null ? reference.imageName() : request.name();
        Names.require("an image", name);
        List<Source> sources = settings.registries().sources(reference, request.plainHttp());
        BootRequest boot = request.boot() == null ? null : BootRequest.of(request.boot());
        Member member = node.get();
        return member.catalog()
                .current()
                .thenComposeAsync(
                        picture -> {
                            ImageRoutes.requireFree(picture, name, reference.toString());
                            try (TempDirectory work = TempDirectory.create(settings)) {
                                Path layout = Files.createDirectory(work.path().resolve("layout"));
                                RemoteImage image =
                                        RemoteImage.find(reference, sources, logins(request.logins()), layout, web);
                                return pull(member, picture, name, reference, image, layout, boot, job);
                            } catch (IOException e) {
                                throw failure("pulling " + reference, e);
                            }
                        },
                        threads);
    }

    /** Pulls the image unless the local one is up to date. {@code boot} is null if the request has no boot options. */
    private CompletionStage<Imported> pull(
            Member member,
            Picture picture,
            String name,
            Reference reference,
            RemoteImage image,
            Path layout,
            BootRequest boot,
            Job job)
            throws IOException {
        ImageEntry there = picture.find(Kind.IMAGES, name).orElse(null);
        if (there != null
                && isOf(there, reference)
                && image.digest().equals(there.origin().digest())
                && boot == null) {
            return CompletableFuture.completedFuture(unchanged(there, reference));
        }
        ImageRoutes.Stored stored;
        try {
            BootRequest starts = boot == null ? BootRequest.AUTO : boot;
            // Its VMs may depend on a root that is not an overlay.
            boolean staysFlat = there != null && there.boot() != null && !there.layered() && starts.rootType() == null;
            LayerChoice choice = staysFlat
                    ? LayerChoice.FLAT
                    : LayerChoice.of(starts, picture, member.chunks().tier());
            image.fetch(layers(), choice.known(), job::progress);
            stored = images.store(layout, reference.toString(), starts, choice, picture, job);
        } finally {
            layers().trim();
        }
        return images.register(name, stored.of(reference.toString(), image.digest()));
    }

    private static Imported unchanged(ImageEntry there, Reference reference) {
        return new Imported(
                there.manifest(),
                there.sizeBytes(),
                there.sha256(),
                0,
                0,
                0,
                there.boot() == null ? null : Json.tree(there.boot()),
                List.of("the image is up to date with " + reference + ": nothing was fetched"));
    }

    private static Map<String, Login> logins(Map<String, Images.Login> given) {
        Map<String, Login> logins = new LinkedHashMap<>();
        if (given != null) {
            given.forEach((source, login) ->
                    logins.put(source, new Login(login.user(), login.password(), login.identityToken())));
        }
        return logins;
    }

    private CompletionStage<Pushed> push(String name, Images.Push request) {
        Member member = node.get();
        return member.catalog()
                .current()
                .thenApplyAsync(picture -> push(member, name, ImageRoutes.find(picture, name), request), threads);
    }

    private Pushed push(Member member, String name, ImageEntry image, Images.Push request) {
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
                    ? new ImagePush(layeredDisk(member, image), run, work.path())
                    : new ImagePush(rawCopy(member, image, work), run, work.path());
            ImagePush.Pushed pushed =
                    packed.to(home, target.tag(), logins(request.logins()).get(home.toString()), web);
            return new Pushed(target.toString(), pushed.digest(), pushed.sentBytes());
        } catch (IOException e) {
            throw failure("pushing " + name, e);
        }
    }

    private static LayeredDisk layeredDisk(Member member, ImageEntry image) throws IOException {
        return LayeredDisk.fetch(
                ChunkId.ofHex(image.manifest()), member.chunks().tier());
    }

    private static Path rawCopy(Member member, ImageEntry image, TempDirectory work) throws IOException {
        Path disk = work.path().resolve("disk.raw");
        member.chunks().tier().copy(ChunkId.ofHex(image.manifest()), disk);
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

    private CompletionStage<Archive> archive(String name) {
        Member member = node.get();
        return member.catalog()
                .current()
                .thenApplyAsync(picture -> archive(member, name, ImageRoutes.find(picture, name)), threads);
    }

    private Archive archive(Member member, String name, ImageEntry image) {
        requireContainerImage(name, image);
        try (TempDirectory work = TempDirectory.create(settings)) {

            Uploads.State file = uploads.begin(
                    new Uploads.File(name + ".tar", null, UUID.randomUUID().toString(), null, 0));
            Path target = Path.of(file.path());
            try {
                ObjectNode run = OciConfig.of(image);
                if (image.layered()) {
                    ImageArchive.write(layeredDisk(member, image), run, savedName(name, image), work.path(), target);
                } else {
                    ImageArchive.write(rawCopy(member, image, work), run, savedName(name, image), work.path(), target);
                }
                return new Archive(file.upload(), Files.size(target));
            } catch (IOException | RuntimeException e) {
                uploads.deleteIfUploaded(target);
                throw e;
            }
        } catch (IOException e) {
            throw failure("saving " + name, e);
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

    /** Reports a bad registry response or image as {@code REFUSED}, because it is not an internal error of the node. */
    private static RuntimeException failure(String what, IOException e) {
        String text = what + " failed: " + e.getMessage();
        return Failures.diskFull(e)
                ? new UncheckedIOException(text, e)
                : new ClusterException(ErrorCode.REFUSED, text, e);
    }

    private LayerCache layers() {
        return caches.computeIfAbsent(DataLayout.layerCache(settings.data()), LayerCache::new);
    }
}
