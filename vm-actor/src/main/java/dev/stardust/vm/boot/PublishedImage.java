package dev.stardust.vm.boot;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.BuildStep;
import dev.stardust.chunk.registry.published.DistributionException;
import dev.stardust.vm.spec.GuestSetup;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.Kernels;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredFile;
import java.nio.charset.StandardCharsets;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The {@code config} section of a published image. It refers to no host resources, and has no field that an import
 * could not have set.
 *
 * @param disk the id of the disk's manifest
 * @param sha256 the hash of the raw disk as the publisher states it, for display
 * @param boot null for a data disk
 * @param kernel the kernel that the publisher's cluster boots the image with; null if there is none or the image has its own
 * @param bootSet the id of the disk's prefetch list, or null
 * @param metadata see {@link dev.stardust.vm.state.ImageOrigin#metadata}
 */
public record PublishedImage(
        String disk,
        String sha256,
        ImageBoot boot,
        KernelEntry kernel,
        String bootSet,
        List<BuildStep> steps,
        JsonNode metadata) {
    private static final int MAX_JSON_CHARS = 64 << 10;
    private static final int MAX_SIGNAL = 64;
    private static final String ID = "[0-9a-f]{64}";
    private static final String DIGEST = "([0-9a-f]{64})?";
    private static final String LINE = "\\P{Cc}{0,4096}";
    private static final String TEXT = "[^\\x00]*";

    /** Describes an image of this cluster. Blocks. */
    public static PublishedImage of(ClusterState state, ImageEntry image, ResolvedSpec.Sizes sizes) {
        ImageBoot boot = image.boot();
        KernelEntry kernel = boot == null || boot.own() != null
                ? null
                : Optional.ofNullable(boot.kernel() == null ? state.kernels().standard() : boot.kernel())
                        .flatMap(name -> state.find(Kind.KERNELS, name))
                        // The origin is a file on the publisher's host.
                        .map(found -> new KernelEntry(found.version(), found.image(), found.modules(), null))
                        .orElse(null);
        return new PublishedImage(
                image.manifest(),
                image.sha256(),
                boot,
                kernel,
                state.find(Kind.FIRST_READS, image.defaultRootDisk(sizes))
                        .or(() -> state.find(Kind.FIRST_READS, image.manifest()))
                        .orElse(null),
                image.origin() == null ? List.of() : image.origin().steps(),
                image.origin() == null ? null : image.origin().metadata());
    }

    /** Parses and validates untrusted settings. */
    public static PublishedImage parse(JsonNode config, String name) throws DistributionException {
        try {
            String json = config.toString();
            require(json.length() <= MAX_JSON_CHARS);
            PublishedImage image = Json.read(json, PublishedImage.class);
            require(image != null);
            image.validate();
            return image;
        } catch (IllegalArgumentException e) {
            throw new DistributionException(
                    "the settings of the published image " + name + " are invalid: ask the publisher to push it again",
                    e);
        }
    }

    private void validate() {
        require(is(disk, ID) && is(sha256, DIGEST) && (bootSet == null || is(bootSet, ID)));
        require(steps != null && steps.stream().allMatch(Objects::nonNull));
        require(metadata == null || metadata.isObject());
        require(kernel == null
                || (boot != null && boot.own() == null && kernel.image() != null && is(kernel.version(), LINE)));
        require(files().allMatch(
                        file -> is(file.sha256(), DIGEST) && file.manifests().allMatch(id -> is(id, ID))));
        if (boot != null) {
            ImageBoot.Own own = boot.own();
            require(own == null || (own.image() != null && own.initrd() != null && is(own.version(), LINE)));
            require(boot.kernel() == null || kernel != null);
            require(Stream.of(boot.root(), boot.rootType(), boot.init(), boot.args())
                    .allMatch(text -> is(text, LINE)));
            if (boot.workload() != null) {
                validate(boot.workload());
            }
        }
    }

    private static void validate(Workload given) {
        Integer signal = given.guest().stopSignal();
        require(given.equals(Workload.builder()
                .command(given.command())
                .variables(given.variables())
                .folder(given.folder())
                .user(given.user())
                .entrypoint(given.entrypoint())
                .setup(GuestSetup.stoppedBy(signal))
                .build()));
        require(signal == null || (signal >= 1 && signal <= MAX_SIGNAL));
        require(given.entrypoint() == null || given.entrypoint() >= 0);
        require(given.command().stream().allMatch(argument -> is(argument, TEXT)));
        given.variables().forEach((name, value) -> require(is(name, "[^=\\p{Cntrl} ]+") && is(value, TEXT)));
        require(Stream.of(given.folder(), given.user()).allMatch(text -> text == null || is(text, LINE)));
    }

    private static boolean is(String text, String pattern) {
        return text != null && text.matches(pattern);
    }

    private static void require(boolean valid) {
        if (!valid) {
            throw new IllegalArgumentException("invalid field");
        }
    }

    private Stream<StoredFile> files() {
        if (boot != null && boot.own() != null) {
            return Stream.of(boot.own().image(), boot.own().initrd()).filter(Objects::nonNull);
        }
        return kernel == null
                ? Stream.empty()
                : Stream.of(kernel.image(), kernel.modules()).filter(Objects::nonNull);
    }

    /**
     * Chooses the kernel for a cluster. An image that names no kernel boots with the default one, if there is one.
     * Otherwise it needs the published kernel, which the result keeps only if the cluster lacks it. The publisher
     * chooses neither the name of that kernel nor the cluster's default.
     */
    public PublishedImage adaptedTo(Kernels kernels) {
        if (kernel == null) {
            return this;
        }
        if (boot.kernel() == null && kernels.standard() != null) {
            return withKernel(null, null);
        }
        String content = Json.write(files().toList());
        String name = "pulled-"
                + Blake3.hash(content.getBytes(StandardCharsets.UTF_8)).hex().substring(0, 24);
        return kernels.byName().entrySet().stream()
                .filter(known -> known.getValue().image().equals(kernel.image())
                        && Objects.equals(known.getValue().modules(), kernel.modules()))
                .map(Map.Entry::getKey)
                .min(Comparator.naturalOrder())
                .map(known -> withKernel(known, null))
                .orElseGet(() -> withKernel(name, kernel));
    }

    private PublishedImage withKernel(String name, KernelEntry missing) {
        ImageBoot chosen =
                new ImageBoot(name, null, boot.root(), boot.rootType(), boot.init(), boot.args(), boot.workload());
        return new PublishedImage(disk, sha256, chosen, missing, bootSet, steps, metadata);
    }

    public ChunkId diskId() {
        return ChunkId.ofHex(disk);
    }

    /** Returns the manifests of the kernel, the initrd and the modules. */
    public List<ChunkId> bootFileIds() {
        return files().flatMap(StoredFile::manifests).map(ChunkId::ofHex).toList();
    }

    /** Returns null if no boot has been recorded. */
    public ChunkId bootSetId() {
        return bootSet == null ? null : ChunkId.ofHex(bootSet);
    }
}
