package dev.stardust.ops.workload.image;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.registry.published.ClusterDownload;
import dev.stardust.chunk.registry.published.Download;
import dev.stardust.chunk.registry.published.ImageAddress;
import dev.stardust.chunk.registry.published.ImageChunks;
import dev.stardust.chunk.registry.published.ImageManifest;
import dev.stardust.chunk.registry.published.NameFile;
import dev.stardust.chunk.registry.published.Repository;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.host.disk.ImageLoader;
import dev.stardust.ops.host.disk.LargerDisks;
import dev.stardust.ops.resource.Distribution;
import dev.stardust.ops.resource.Distribution.Pulled;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.boot.PublishedImage;
import dev.stardust.vm.snapshot.bundle.Signer;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.ImageLoad;
import dev.stardust.vm.state.ImageOrigin;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/** One pull of a published image: checks its signer, loads its chunks and registers it. Blocks. */
final class PublishedImagePull {
    private static final int MAX_NAME_PREFIX = 31;

    private final Settings settings;
    private final StateCache stateCache;
    private final ChunkNode chunkNode;
    private final ImageLoader imageLoader;
    private final LargerDisks disks;
    private final UntrustedDownloads untrusted;
    private final Distribution.PublishedPull request;
    private final Repository repository;
    private final ImageAddress address;
    /** The image's origin. */
    private final String source;

    private final List<String> notes = new ArrayList<>();

    PublishedImagePull(
            Settings settings,
            StateCache stateCache,
            ChunkNode chunkNode,
            ImageLoader imageLoader,
            LargerDisks disks,
            UntrustedDownloads untrusted,
            Distribution.PublishedPull request,
            Repository repository) {
        this.settings = settings;
        this.stateCache = stateCache;
        this.chunkNode = chunkNode;
        this.imageLoader = imageLoader;
        this.disks = disks;
        this.untrusted = untrusted;
        this.request = request;
        this.repository = repository;
        address = ImageAddress.parse(request.address());
        source = address.toString();
    }

    Pulled run(Progress progress) throws IOException {
        ClusterState state = current();
        String name = request.name() == null ? defaultName(state) : request.name();
        Names.require("an image", name);
        requireReplaceable(state, name);
        NameFile file = repository.resolve(address);
        String signer = checkSigner(file);
        ImageManifest manifest = repository.manifest(file.manifest());
        PublishedImage published = PublishedImage.parse(manifest.config(), address.name());
        PublishedImage image = published.adaptedTo(state.kernels());
        Optional<ImageEntry> same = state.find(Kind.IMAGES, name)
                .filter(there -> there.manifest().equals(image.disk()) && Objects.equals(there.boot(), image.boot()))
                .filter(there -> there.origin() != null
                        && Objects.equals(there.origin().signer(), signer)
                        && Objects.equals(there.origin().metadata(), image.metadata()));
        // Parsed again, because the loader must be able to read the longer address.
        String pinned =
                ImageAddress.parse(address.pinnedTo(file.manifest()).toString()).toString();
        boolean loadsFromElsewhere = loadsFromElsewhere(state, image, pinned);
        if (request.lazy() && same.isPresent() && !loadsFromElsewhere) {
            return result(name, same.get(), 0, 0, 0);
        }

        Download download = new Download(repository, manifest, chunkNode.store());
        boolean trusted = signer != null;
        if (!trusted) {
            untrusted.restrict(download, address.pinnedTo(file.manifest()), state, chunkNode.tier());
        }
        // An image also gets a kernel of the cluster by naming its ids.
        boolean namesKernel = image.boot() != null && image.boot().kernel() != null;
        List<ChunkId> bootFiles = (!trusted && namesKernel ? published : image).bootFileIds();
        ImageChunks chunks = download.list(image.diskId(), bootFiles, image.bootSetId());
        List<ChunkId> all = chunks.all();
        // A guest reads any chunk that the cluster has, even before the site has supplied it.
        ImageLoad load = trusted && !loadsFromElsewhere && loadsLazily(download, chunks)
                ? new ImageLoad(pinned, chunkNode.host())
                : null;
        int needed = load == null
                ? all.size()
                : chunks.metadata().size() + chunks.bootFiles().size();
        ClusterDownload.load(download, chunkNode, all.subList(0, needed), progress);
        ImageOrigin origin = new ImageOrigin(
                source,
                Instant.now().truncatedTo(ChronoUnit.SECONDS).toString(),
                image.steps(),
                null,
                signer,
                image.metadata());
        ImageEntry entry = new ImageEntry(image.disk(), chunks.sizeBytes(), image.sha256(), image.boot(), origin);
        String rootDisk = image.bootSet() == null ? image.disk() : entry.defaultRootDisk(disks);
        if (!register(name, image, entry, rootDisk, load)) {
            load = null;
            ClusterDownload.load(download, chunkNode, all, progress);
            register(name, image, entry, rootDisk, null);
        }
        untrusted.finish(address.pinnedTo(file.manifest()));
        if (image.kernel() != null) {
            notes.add("its kernel was imported as " + image.boot().kernel());
        }
        if (load != null) {
            current();
            imageLoader.adopt(load, download);
            notes.add("the disk is loading in the background");
        }
        return result(name, entry, all.size(), download.newChunks(), download.storedBytes());
    }

    /**
     * Returns whether the disk is loading from another address. Either repository may be broken, so this pull can
     * neither rely on that download nor replace it. It must load the whole disk itself.
     */
    private static boolean loadsFromElsewhere(ClusterState state, PublishedImage image, String pinned) {
        return state.find(Kind.IMAGE_LOADS, image.disk())
                .filter(other -> !other.address().equals(pinned))
                .isPresent();
    }

    /** Returns false, and changes nothing, if {@code load} would replace a download from another address. */
    private boolean register(String name, PublishedImage image, ImageEntry entry, String rootDisk, ImageLoad load) {
        return stateCache
                .change("registering image " + name, now -> registration(now, name, image, entry, rootDisk, load))
                .toCompletableFuture()
                .join();
    }

    /** Waits until this node's view has caught up with the leader. */
    private ClusterState current() {
        return stateCache.current().toCompletableFuture().join();
    }

    private String defaultName(ClusterState state) {
        String plain = address.name().replaceAll("[._]", "-");
        String name = address.pinned() == null ? plain : withSuffix(plain, address.pinned());
        return !request.lazy() || isReplaceable(state, name)
                ? name
                : withSuffix(plain, Blake3.hash(source.getBytes(StandardCharsets.UTF_8)));
    }

    private static String withSuffix(String name, ChunkId hash) {
        return name.substring(0, Math.min(name.length(), MAX_NAME_PREFIX)) + "-"
                + hash.hex().substring(0, 8);
    }

    /** Only another version from the same address replaces an image. */
    private boolean isReplaceable(ClusterState state, String name) {
        return state.find(Kind.IMAGES, name)
                .map(there -> there.origin() != null
                        && address.isVersionOf(there.origin().source()))
                .orElse(true);
    }

    private void requireReplaceable(ClusterState state, String name) {
        if (!isReplaceable(state, name)) {
            ImageService.requireFree(state, name, null);
        }
    }

    /** Returns the name of the trusted signer, or null. */
    private String checkSigner(NameFile file) throws IOException {
        Path trusted = settings.data().resolve(Signer.TRUSTED);
        Optional<Signer> signer = Signer.ofImage(file, Signer.read(trusted));
        if (signer.isPresent()) {
            notes.add("signed by " + signer.get().name());
            return signer.get().name();
        }
        String problem = file.signer() == null
                ? "not signed"
                : "signed by " + file.signer() + ", a key that host " + settings.name() + " does not trust";
        if (settings.trustedOnly() || request.trustedOnly()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot pull " + source + " with --trusted-only: it is " + problem
                            + ". To trust a signer, add the signer's stardust-public-key line to " + trusted);
        }
        notes.add("warning: the image is " + problem);
        return null;
    }

    /** Any host may have to continue the download, so it must need neither a local directory nor credentials. */
    private boolean loadsLazily(Download download, ImageChunks chunks) throws IOException {
        return request.lazy()
                && request.archive() == null
                && ImageAddress.isWeb(source)
                && download.rawBytes(download.missing(chunks.rest()))
                        > settings.lazyFromBytes() / PublishedImages.WEB_DIVISOR;
    }

    private Change<Boolean> registration(
            ClusterState state, String name, PublishedImage image, ImageEntry entry, String rootDisk, ImageLoad load) {
        requireReplaceable(state, name);
        if (load != null && loadsFromElsewhere(state, image, load.address())) {
            return new Change<>(List.of(), List.of(), false);
        }
        List<Compare> when = new ArrayList<>(
                List.of(state.unchanged(Kind.IMAGES, name), state.unchanged(Kind.IMAGE_LOADS, image.disk())));
        List<Op> then = new ArrayList<>(List.of(Kind.IMAGES.put(name, entry)));
        String kernel = image.boot() == null ? null : image.boot().kernel();
        if (kernel != null) {
            KernelEntry pulled = image.kernel();
            // An existing entry is rewritten, so that a concurrent removal of the kernel sees a conflict.
            when.add(state.unchanged(Kind.KERNELS, kernel));
            then.add(Kind.KERNELS.put(
                    kernel,
                    pulled == null
                            ? state.require(Kind.KERNELS, "kernel", kernel)
                            : new KernelEntry(
                                    pulled.version(), pulled.image(), pulled.modules(), Names.printable(source))));
        }
        if (image.bootSet() != null) {
            Stream.of(image.disk(), rootDisk)
                    .distinct()
                    .filter(disk -> state.find(Kind.FIRST_READS, disk).isEmpty())
                    .forEach(disk -> then.add(Kind.FIRST_READS.put(disk, image.bootSet())));
        }
        if (load != null) {
            then.add(Kind.IMAGE_LOADS.put(image.disk(), load));
        } else if (state.find(Kind.IMAGE_LOADS, image.disk()).isPresent()) {
            then.add(Kind.IMAGE_LOADS.delete(image.disk()));
        }
        return new Change<>(when, then, true);
    }

    private Pulled result(String name, ImageEntry image, long chunks, long newChunks, long storedBytes) {

        return new Pulled(
                name,
                ImageService.describeImport(image, chunks, newChunks, storedBytes, notes),
                repository.receivedBytes());
    }
}
