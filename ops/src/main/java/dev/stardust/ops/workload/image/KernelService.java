package dev.stardust.ops.workload.image;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Images.Kernel;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.Kernels;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Lists and removes the Linux kernels that images boot with, and sets the default kernel. */
public record KernelService(Supplier<StateCache> stateCache) {
    public CompletionStage<Kernel[]> list() {
        return stateCache.get().shown().thenApply(state -> {
            Kernels kernels = state.kernels();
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
    public static void require(ClusterState state, String name) {
        Map<String, KernelEntry> known = state.kernels().byName();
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
        return stateCache.get().change("setting the default kernel to " + name, state -> {
            require(state, name);
            return new Change<>(
                    List.of(state.unchanged(Kind.KERNELS, name)),
                    List.of(Kind.SETTINGS.put(Kind.DEFAULT_KERNEL, name)),
                    new Named(name));
        });
    }

    public CompletionStage<Named> remove(String name, boolean force) {
        return stateCache.get().change("removing kernel " + name, state -> {
            require(state, name);
            List<String> users = state.all(Kind.IMAGES).entrySet().stream()
                    .filter(image -> uses(image.getValue(), name))
                    .map(Map.Entry::getKey)
                    .toList();
            if (!users.isEmpty()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot remove kernel " + name + ": these images boot with it: " + String.join(", ", users)
                                + ". Remove them first");
            }
            boolean standard = name.equals(state.kernels().standard());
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
                    List.of(state.unchanged(Kind.KERNELS, name), state.unchanged(Kind.SETTINGS, Kind.DEFAULT_KERNEL)),
                    ops,
                    new Named(name));
        });
    }

    private static boolean uses(ImageEntry image, String kernel) {
        return image.boot() != null && kernel.equals(image.boot().kernel());
    }
}
