package dev.stardust.ops.workload.image;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.registry.LayerCache;
import dev.stardust.chunk.registry.Login;
import dev.stardust.chunk.registry.Reference;
import dev.stardust.chunk.registry.Registries;
import dev.stardust.chunk.registry.RemoteImage;
import dev.stardust.chunk.registry.Source;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.Failures;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.api.input.TempDirectory;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Imported;
import dev.stardust.ops.resource.Images.Sought;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.boot.BootRequest;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.EditDistance;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/** Pulls OCI images. Registry credentials are kept only for the duration of a request. */
public final class RegistryPuller {
    private final Settings settings;
    private final Supplier<StateCache> stateCache;
    private final Supplier<ChunkNode> chunkNode;
    private final JobTracker jobs;
    private final HttpAccess web;
    private final ImageImports images;

    /** By directory, which changes when the host is encrypted. */
    private final Map<Path, LayerCache> caches = new ConcurrentHashMap<>();

    public RegistryPuller(
            Settings settings,
            Supplier<StateCache> stateCache,
            Supplier<ChunkNode> chunkNode,
            JobTracker jobs,
            HttpAccess web,
            ImageImports images) {
        this.settings = settings;
        this.stateCache = stateCache;
        this.chunkNode = chunkNode;
        this.jobs = jobs;
        this.web = web;
        this.images = images;
    }

    /** Finds the local image and the registries that a name refers to. */
    public CompletionStage<Sought> resolve(String name, boolean remote, Caller caller) {
        return stateCache.get().shown().thenApply(state -> resolve(state, name, remote, caller));
    }

    private Sought resolve(ClusterState state, String name, boolean remote, Caller caller) {
        ImageTrust trust = new ImageTrust(state, caller);
        Map<String, ImageEntry> all = state.all(Kind.IMAGES);
        ImageEntry local = remote ? null : all.get(name);
        if (local != null && local.reference() == null) {
            return new Sought(name, null, name, List.of(), true, "", local.declaredVolumes(), trust.isForeign(name));
        }
        Registries registries = settings.registries();
        Reference reference = registries.reference(local == null ? name : local.reference());
        String here = all.entrySet().stream()
                .filter(image -> isOf(image.getValue(), reference))
                .map(Map.Entry::getKey)
                // A caller without a prefix would pull the image under that same name.
                .filter(image ->
                        !trust.isForeign(image) || (!caller.isLimited() && image.equals(reference.imageName())))
                .findFirst()
                .orElse(null);
        String found = local == null ? here : name;
        return new Sought(
                found,
                reference.toString(),
                reference.imageName(),
                registries.sources(reference, false).stream()
                        .map(Source::toString)
                        .toList(),
                local != null || registries.tell(name),
                EditDistance.hint(reference.imageName(), all.keySet()),
                found == null ? List.of() : all.get(found).declaredVolumes(),
                found != null && trust.isForeign(found));
    }

    private static boolean isOf(ImageEntry image, Reference reference) {
        return reference.toString().equals(ImageTrust.referenceOf(image));
    }

    /** A pull without boot settings must neither pass an altered image for the registry's, nor discard its settings. */
    private static void requireUnaltered(ClusterState state, String name, Reference reference) {
        if (state.find(Kind.IMAGES, name)
                .filter(image -> !isOf(image, reference))
                .isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot pull " + reference + " as " + name
                            + ": an operator has given that image other boot settings." + " Use it by the name " + name
                            + ", pull with another --name, or run 'stardust image rm " + name + "'");
        }
    }

    public CompletionStage<Imported> pull(Images.Pull request, Job job) {
        Reference reference = settings.registries().reference(request.reference());
        String name = request.name() == null ? reference.imageName() : request.name();
        Names.require("an image", name);
        List<Source> sources = settings.registries().sources(reference, request.plainHttp());
        BootRequest boot = request.boot() == null ? null : BootRequest.of(request.boot());
        ChunkNode chunkNode = this.chunkNode.get();
        return stateCache
                .get()
                .current()
                .thenCompose(state -> jobs.run(Limit.REGISTRY, () -> {
                    ImageService.requireFree(state, name, reference.toString());
                    if (boot == null) {
                        requireUnaltered(state, name, reference);
                    } else if (!job.caller().isAdministrator()) {
                        state.requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL); // A node of 0.4 would ignore the mark.
                    }
                    try (TempDirectory work = TempDirectory.create(settings)) {
                        Path layout = Files.createDirectory(work.path().resolve("layout"));
                        RemoteImage image = RemoteImage.find(reference, sources, logins(request.logins()), layout, web);
                        return pull(chunkNode, state, name, reference, image, layout, boot, job);
                    } catch (IOException e) {
                        throw failure("pulling " + reference, e);
                    }
                }))
                .thenCompose(registered -> registered);
    }

    /** Pulls the image unless the local one is up to date. {@code boot} is null if the request has no boot options. */
    private CompletionStage<Imported> pull(
            ChunkNode chunkNode,
            ClusterState state,
            String name,
            Reference reference,
            RemoteImage image,
            Path layout,
            BootRequest boot,
            Job job)
            throws IOException {
        ImageEntry there = state.find(Kind.IMAGES, name).orElse(null);
        if (there != null
                && isOf(there, reference)
                && image.digest().equals(there.origin().digest())
                && boot == null) {
            return CompletableFuture.completedFuture(ImageService.describeImport(
                    there, 0, 0, 0, List.of("the image is up to date with " + reference + ": nothing was fetched")));
        }
        ImageImports.Stored stored;
        try {
            BootRequest starts = boot == null ? BootRequest.AUTO : boot;
            // Its VMs may depend on a root that is not an overlay.
            boolean staysFlat = there != null && there.boot() != null && !there.layered() && starts.rootType() == null;
            LayerChoice choice = staysFlat
                    ? LayerChoice.FLAT
                    : LayerChoice.of(starts, state, chunkNode.tier(), job.caller(), reference);
            // An operator must not learn which layers other users have pulled.
            image.fetch(
                    job.caller().isAdministrator() ? layers() : new LayerCache(layout.resolveSibling("layers")),
                    choice.known(),
                    job::progress);
            stored = images.store(layout, reference.toString(), starts, choice, state, job);
        } finally {
            layers().trim();
        }
        boolean altered = boot != null && !job.caller().isAdministrator();
        return images.register(name, stored.of(reference.toString(), image.digest(), altered));
    }

    static Map<String, Login> logins(Map<String, Images.Login> given) {
        Map<String, Login> logins = new LinkedHashMap<>();
        if (given != null) {
            given.forEach((source, login) ->
                    logins.put(source, new Login(login.user(), login.password(), login.identityToken())));
        }
        return logins;
    }

    /** Reports a bad registry response or image as {@code REFUSED}, because it is not an internal error of the node. */
    static RuntimeException failure(String what, IOException e) {
        String text = what + " failed: " + e.getMessage();
        return Failures.diskFull(e)
                ? new UncheckedIOException(text, e)
                : new ClusterException(ErrorCode.REFUSED, text, e);
    }

    private LayerCache layers() {
        return caches.computeIfAbsent(DataLayout.layerCache(settings.data()), LayerCache::new);
    }
}
