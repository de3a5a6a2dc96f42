package dev.stardust.vm.memory;

import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SaveRestrictions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Kernel same-page merging on this host. */
public final class Ksm {
    private static final Path RUN = Path.of("/sys/kernel/mm/ksm/run");

    private Ksm() {}

    /**
     * Returns whether the VM's pages may be merged. Merging lets other guests test guesses about a page's content, and
     * a host directory needs RAM that its daemon can map.
     */
    public static boolean suits(ResolvedSpec vm) {
        return !vm.strict()
                && !SaveRestrictions.hasSecretsInRam(vm)
                && vm.extras().folders().isEmpty()
                && Files.exists(RUN);
    }

    /** Starts the kernel's scanner, and returns the outcome for the operator. Other programs may use it too, so it is never stopped. */
    public static String start() {
        try {
            if (!Files.readAllLines(RUN).equals(List.of("1"))) {
                Files.writeString(RUN, "1");
            }
            return "KSM merges equal pages of the VMs that start on this host";
        } catch (IOException e) {
            return "cannot start KSM, so no pages are merged: "
                    + (Files.exists(RUN)
                            ? "the node may not write to " + RUN + ". Run 'echo 1 | sudo tee " + RUN + "' on this host"
                            : "this host needs a Linux kernel with CONFIG_KSM");
        }
    }
}
