package dev.stardust.ops.image;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.ops.resource.Images.Kernel;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ImageEntry;
import dev.stardust.vm.catalog.KernelEntry;
import dev.stardust.vm.catalog.Kernels;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Lists and removes the Linux kernels that images boot with, and sets the default kernel. */
public record KernelService(Supplier<Catalog> catalog) {
    public CompletionStage<Kernel[]> list() {
        return catalog.get().shown().thenApply(picture -> {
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

    static Kernel describe(String name, KernelEntry kernel, boolean standard) {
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
    public static void require(Picture picture, String name) {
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

    public CompletionStage<Named> setDefault(String name) {
        return catalog.get().change("setting the default kernel to " + name, picture -> {
            require(picture, name);
            return new Change<>(
                    List.of(picture.unchanged(Kind.KERNELS, name)),
                    List.of(Kind.SETTINGS.put(Kind.DEFAULT_KERNEL, name)),
                    new Named(name));
        });
    }

    public CompletionStage<Named> remove(String name, boolean force) {
        return catalog.get().change("removing kernel " + name, picture -> {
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
