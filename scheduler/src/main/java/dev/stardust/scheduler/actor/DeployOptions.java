package dev.stardust.scheduler.actor;

import dev.stardust.vm.catalog.Revision;
import dev.stardust.vm.spec.Update;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * How a deployment treats VMs that are there.
 *
 * @param prune whether VMs that its file has no more are stopped
 * @param freshDisks names of VMs that begin with the disks of their images again, whatever they wrote
 * @param back whether it is about a VM that goes back to a snapshot, of whatever deployment it is
 * @param update how VMs are changed; null for all at once
 * @param revision the file, for the deployment's history; or null
 * @param plan the {@link DeploymentPlan#id} of what alone may be done, or null
 * @param scaled entries of the file whose VMs alone are started or stopped, while none is changed; empty for a whole deployment
 * @param resizes the disks whose size differs from the file's
 */
public record DeployOptions(
        boolean prune,
        Set<String> freshDisks,
        boolean back,
        Update update,
        Revision revision,
        String plan,
        Set<String> scaled,
        List<DiskResize> resizes) {
    /** Nothing is stopped and nothing is lost. */
    public static final DeployOptions CAREFUL = new DeployOptions(false, Set.of());

    /** Options that resize no disk. */
    public DeployOptions(
            boolean prune,
            Set<String> freshDisks,
            boolean back,
            Update update,
            Revision revision,
            String plan,
            Set<String> scaled) {
        this(prune, freshDisks, back, update, revision, plan, scaled, List.of());
    }

    /** Of no file in particular. */
    public DeployOptions(boolean prune, Set<String> freshDisks, boolean back) {
        this(prune, freshDisks, back, null, null, null, Set.of());
    }

    /** Those of a file. */
    public DeployOptions(boolean prune, Set<String> freshDisks) {
        this(prune, freshDisks, false);
    }

    /** Those of a VM that goes back to a snapshot. */
    public static DeployOptions back(String vm) {
        return new DeployOptions(false, Set.of(vm), true);
    }

    public DeployOptions {
        freshDisks = new TreeSet<>(freshDisks);
        scaled = scaled == null ? Set.of() : new TreeSet<>(scaled); // What an older version tells.
        resizes = resizes == null ? List.of() : List.copyOf(resizes);
    }

    boolean reaches(String vm) {
        return scaled.isEmpty() || scaled.contains(vm.replaceFirst("-[0-9]+$", ""));
    }
}
