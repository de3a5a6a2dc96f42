package dev.stardust.vm.state;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.Map;
import java.util.TreeSet;

/**
 * The kernels that have been imported into the cluster.
 *
 * @param byName all kernels
 * @param standard the name of the default kernel, or null
 */
public record Kernels(Map<String, KernelEntry> byName, String standard) {
    /** No kernels. */
    public static final Kernels NONE = new Kernels(Map.of(), null);

    public Kernels {
        byName = Map.copyOf(byName);
    }

    /**
     * Looks up a kernel.
     *
     * @param name its name, or null for the default kernel
     * @param vm the VM that needs it, for the error message
     * @throws ClusterException NOT_FOUND, listing the available kernels
     */
    KernelEntry find(String name, String vm) {
        String wanted = name == null ? standard : name;
        KernelEntry found = wanted == null ? null : byName.get(wanted);
        if (found == null) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    "VM " + vm + " needs "
                            + (wanted == null
                                    ? "a kernel, but no default kernel is set"
                                    : "the kernel '" + wanted + "', which does not exist")
                            + "; "
                            + (byName.isEmpty()
                                    ? "no kernel has been imported yet: see 'stardust kernel import --help'"
                                    : "available: " + String.join(", ", new TreeSet<>(byName.keySet()))
                                            + (wanted == null
                                                    ? ". Choose one with 'stardust kernel set-default NAME'"
                                                    : "")));
        }
        return found;
    }
}
