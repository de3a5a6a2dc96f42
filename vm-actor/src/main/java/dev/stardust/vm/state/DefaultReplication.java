package dev.stardust.vm.state;

import dev.stardust.vm.spec.RunPolicy;
import java.util.List;

/**
 * Decides which VMs get replicated disks without asking for them. A VM gets them only when it starts, because they need
 * another worker. Has no side effects.
 */
public final class DefaultReplication {
    /** With fewer hosts no VM fails over, and the loss of one host would block the flushes on the other. */
    public static final int LEAST_HOSTS = 3;

    /** The durability of such disks. Nodes of 0.4 take any value for {@code replicated}. */
    private static final String AUTO = "auto";

    private DefaultReplication() {}

    /** Whether a failover would lose the writes to a VM's own disks, and the user has not accepted that. */
    public static boolean wouldLoseWrites(VmEntry vm) {
        return vm.spec().hasWritableDisk()
                && !vm.spec().extras().replicatesDisks()
                && !vm.ruled().acceptsLoss();
    }

    /** Whether the VM gets replicated disks at its next start. */
    public static boolean isDue(ClusterState state, VmEntry vm) {
        return wouldLoseWrites(vm) && state.hosts().size() >= LEAST_HOSTS && Mirrors.needsFence(state, vm);
    }

    /** Returns the running VMs that would wait for a dead host only because they started without replicated disks. */
    public static List<String> awaitingStart(ClusterState state) {
        return state.hosts().size() < LEAST_HOSTS
                ? List.of()
                : state.all(Kind.GUARDS).keySet().stream()
                        .filter(name -> state.find(Kind.VMS, name)
                                .filter(vm -> wouldLoseWrites(vm) && state.failsOver(vm))
                                .isPresent())
                        .sorted()
                        .toList();
    }

    /** Returns the entry with which an existing VM starts on its present disks. */
    public static VmEntry atStart(ClusterState state, VmEntry vm) {
        return isDue(state, vm) ? vm.withDurability(AUTO) : vm;
    }

    /** Returns the entry of a VM with new disks. Its snapshot or bundle may bring the choice that was made for another VM. */
    public static VmEntry withNewDisks(ClusterState state, VmEntry vm) {
        boolean inherited = isAutomatic(vm.spec())
                || (vm.ruled().localDisks() != null && vm.spec().extras().replicatesDisks());
        return atStart(state, inherited ? vm.withDurability(null) : vm);
    }

    /**
     * Returns the entry that a deploy compares with {@code before}. The default alone restarts no VM. It stays even in a
     * cluster that has shrunk, where a standby may have the only good copy.
     */
    public static VmEntry keptFrom(VmEntry before, VmEntry wanted) {
        if (wanted.spec().extras().replicatesDisks() && !isAutomatic(wanted.spec())) {
            return wanted;
        }
        RunPolicy rules = wanted.ruled();
        boolean stays = isAutomatic(before.spec())
                && rules.runsAgain()
                && rules.from() == RunPolicy.Origin.IMAGE
                && rules.localDisks() == null;
        return wanted.withDurability(stays ? AUTO : null);
    }

    /** Whether the VM's disks are replicated only by default. */
    public static boolean isAutomatic(ResolvedSpec vm) {
        return AUTO.equals(vm.extras().durability());
    }
}
