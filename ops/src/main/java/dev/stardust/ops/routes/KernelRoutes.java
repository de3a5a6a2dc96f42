package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Kernel;
import dev.stardust.ops.resource.Images.KernelImport;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.catalog.ImageEntry;
import dev.stardust.vm.catalog.KernelEntry;
import dev.stardust.vm.catalog.Kernels;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.StoredFile;
import dev.stardust.vm.image.KernelParts;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * Handles the API requests that list, import and remove the Linux kernels that images boot with, and set the default
 * kernel or a VM's kernel.
 */
final class KernelRoutes {
    private static final int MAX_NAME = 40;

    private final Settings settings;
    private final UploadStore uploads;
    private final Supplier<Member> node;

    KernelRoutes(Settings settings, UploadStore uploads, Supplier<Member> node) {
        this.settings = settings;
        this.uploads = uploads;
        this.node = node;
    }

    void addTo(Routes routes) {
        routes.on(Images.KERNELS, call -> list())
                .on(Images.IMPORT_KERNEL, call -> importKernel(call.body(), call.job()))
                .on(Images.SET_DEFAULT_KERNEL, call -> setDefault(call.word("kernel")))
                .on(
                        Images.SET_KERNEL,
                        call -> KernelChange.run(
                                node.get(), call.word("vm"), call.body().kernel()))
                .on(Images.REMOVE_KERNEL, call -> remove(call.word("kernel"), call.is("force")));
    }

    private CompletionStage<Kernel[]> list() {
        return node.get().catalog().shown().thenApply(picture -> {
            Kernels kernels = picture.kernels();
            return new TreeMap<>(kernels.byName())
                    .entrySet().stream()
                            .map(kernel -> describe(
                                    kernel.getKey(),
                                    kernel.getValue(),
                                    kernel.getKey().equals(kernels.standard())))
                            .toArray(Kernel[]::new);
        });
    }

    private static Kernel describe(String name, KernelEntry kernel, boolean standard) {
        return new Kernel(
                name,
                kernel.version(),
                kernel.image().manifest(),
                kernel.image().sizeBytes(),
                kernel.image().sha256(),
                kernel.modules() == null ? 0 : kernel.modules().sizeBytes(),
                kernel.origin(),
                standard);
    }

    /** Throws if the kernel does not exist. The error lists the existing kernels. */
    static void require(Picture picture, String name) {
        Map<String, KernelEntry> known = picture.kernels().byName();
        if (!known.containsKey(name)) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    "there is no kernel " + name + ". "
                            + (known.isEmpty()
                                    ? "No kernel has been imported yet: see 'stardust kernel import --help'"
                                    : "Available kernels: " + String.join(", ", new TreeSet<>(known.keySet()))));
        }
    }

    /**
     * Imports a kernel: stores its files as chunks, then registers it in one transaction. The first kernel becomes the
     * default.
     */
    private CompletionStage<Kernel> importKernel(KernelImport request, Job job) {
        if (request.name() != null) {
            Names.require("a kernel", request.name());
        }
        Path file = Names.readable(settings, request.path());
        Path modules = request.modules() == null ? null : Names.readable(settings, request.modules());
        Member member = node.get();
        return member.catalog()
                .current()
                .thenApplyAsync(
                        picture -> store(new ChunkedFileWriter(member), request.name(), file, modules, picture, job),
                        member.blocking())
                .thenCompose(this::register);
    }

    private record Stored(String name, KernelEntry kernel) {}

    private Stored store(ChunkedFileWriter ring, String asked, Path file, Path tree, Picture picture, Job job) {
        if (asked != null) {
            requireNew(picture, asked);
        }
        try (TempDirectory work = TempDirectory.create(settings)) {
            KernelParts parts = KernelParts.of(file, tree, work.path());
            String name = asked != null ? asked : nameOf(parts.version());
            requireNew(picture, name);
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

    private static void requireNew(Picture picture, String name) {
        if (picture.kernels().byName().containsKey(name)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "a kernel named " + name + " already exists: choose another name with --name");
        }
    }

    private CompletionStage<Kernel> register(Stored named) {
        return node.get().catalog().change("registering kernel " + named.name(), picture -> {
            requireNew(picture, named.name());
            boolean first = picture.kernels().standard() == null;
            List<Op> ops = new ArrayList<>(List.of(Kind.KERNELS.put(named.name(), named.kernel())));
            if (first) {
                ops.add(Kind.SETTINGS.put(Kind.DEFAULT_KERNEL, named.name()));
            }
            return new Change<>(
                    List.of(
                            picture.unchanged(Kind.KERNELS, named.name()),
                            picture.unchanged(Kind.SETTINGS, Kind.DEFAULT_KERNEL)),
                    ops,
                    describe(named.name(), named.kernel(), first));
        });
    }

    private CompletionStage<Named> setDefault(String name) {
        return node.get().catalog().change("setting the default kernel to " + name, picture -> {
            require(picture, name);
            return new Change<>(
                    List.of(picture.unchanged(Kind.KERNELS, name)),
                    List.of(Kind.SETTINGS.put(Kind.DEFAULT_KERNEL, name)),
                    new Named(name));
        });
    }

    private CompletionStage<Named> remove(String name, boolean force) {
        return node.get().catalog().change("removing kernel " + name, picture -> {
            require(picture, name);
            List<String> users = picture.all(Kind.IMAGES).entrySet().stream()
                    .filter(image -> uses(image.getValue(), name))
                    .map(Map.Entry::getKey)
                    .toList();
            if (!users.isEmpty()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot remove kernel " + name + ": these images boot with it: " + String.join(", ", users)
                                + ". Remove them first");
            }
            boolean standard = name.equals(picture.kernels().standard());
            if (standard && !force) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot remove kernel " + name
                                + ": it is the default kernel. Choose another with 'stardust kernel set-default NAME', or add"
                                + " --force");
            }
            List<Op> ops = new ArrayList<>(List.of(Kind.KERNELS.delete(name)));
            if (standard) {
                ops.add(Kind.SETTINGS.delete(Kind.DEFAULT_KERNEL));
            }
            return new Change<>(
                    List.of(
                            picture.unchanged(Kind.KERNELS, name),
                            picture.unchanged(Kind.SETTINGS, Kind.DEFAULT_KERNEL)),
                    ops,
                    new Named(name));
        });
    }

    private static boolean uses(ImageEntry image, String kernel) {
        return image.boot() != null && kernel.equals(image.boot().kernel());
    }
}
