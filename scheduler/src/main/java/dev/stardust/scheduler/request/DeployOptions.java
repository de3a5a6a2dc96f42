package dev.stardust.scheduler.request;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.scheduler.deploy.DiskResize;
import dev.stardust.vm.spec.Update;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * The options of a deploy, which mostly control how it treats existing VMs.
 *
 * @param prune whether to stop VMs that are no longer in the deployment file
 * @param freshDisks the VMs whose disks are reset to their images, which discards their writes
 * @param back whether the request restores a VM to a snapshot; the VM may belong to any deployment
 * @param update the rolling update settings; null to change all VMs at once
 * @param revision the file to record in the deployment's history, or null
 * @param plan if not null, the deploy is refused unless its plan has this {@code DeploymentPlan.id}
 * @param scaled for a scale request, the file entries, with the deployment's prefix, whose VMs are started or stopped, without changing any VM;
 *     otherwise empty
 * @param resizes the disks whose size differs from the file's
 * @param live the VMs whose hosts can apply the change without a restart
 * @param purpose null for a request that is no more than a deploy of its file
 * @param ttlS the time to live of the standalone VMs that the request creates, or null
 * @param offeredPorts the host ports from which the leader chooses those that new VMs have left open, best first
 */
public record DeployOptions(
        boolean prune,
        Set<String> freshDisks,
        boolean back,
        Update update,
        Revision revision,
        String plan,
        Set<String> scaled,
        List<DiskResize> resizes,
        Set<String> live,
        @JsonInclude(JsonInclude.Include.NON_NULL) Purpose purpose,
        @JsonInclude(JsonInclude.Include.NON_NULL) Integer ttlS,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<Integer> offeredPorts) {
    public enum Purpose {
        /** The request lists only some VMs of the current revision, whose images stay as they are. */
        PARTIAL,
        /** Existing jobs do not run, because an earlier migration may fail on the data of a later one. */
        ROLLBACK,
        /** Only the entries in {@code scaled} change. The other VMs are neither changed nor started. */
        ONLY,
        /** The request creates one standalone VM, whose main command waits for a release. */
        HELD
    }

    /** In {@code freshDisks}, stands for every VM that the deploy reaches, apart from file servers. */
    public static final String ALL_VMS = "*";

    /** Options that neither prune VMs nor reset disks. */
    public static final DeployOptions CAREFUL = new DeployOptions(false, Set.of());

    /** Options without a time to live and without free ports. */
    public DeployOptions(
            boolean prune,
            Set<String> freshDisks,
            boolean back,
            Update update,
            Revision revision,
            String plan,
            Set<String> scaled,
            List<DiskResize> resizes,
            Set<String> live,
            Purpose purpose) {
        this(prune, freshDisks, back, update, revision, plan, scaled, resizes, live, purpose, null, null);
    }

    /** Returns the options that create standalone VMs with a time to live, which may be null. */
    public static DeployOptions expiring(Integer ttlS) {
        return new DeployOptions(
                false, Set.of(), false, null, null, null, Set.of(), List.of(), Set.of(), null, ttlS, null);
    }

    /** Returns a copy for {@link Purpose#HELD}. */
    public DeployOptions held() {
        return new DeployOptions(
                prune,
                freshDisks,
                back,
                update,
                revision,
                plan,
                scaled,
                resizes,
                live,
                Purpose.HELD,
                ttlS,
                offeredPorts);
    }

    /** Options without a revision or a rolling update. */
    public DeployOptions(boolean prune, Set<String> freshDisks, boolean back) {
        this(prune, freshDisks, back, null, null, null, Set.of(), List.of(), Set.of(), null);
    }

    /** Options for an ordinary deploy, as opposed to a restore. */
    public DeployOptions(boolean prune, Set<String> freshDisks) {
        this(prune, freshDisks, false);
    }

    /** Returns the options that restore a VM to a snapshot. */
    public static DeployOptions back(String vm) {
        return new DeployOptions(false, Set.of(vm), true);
    }

    public DeployOptions {
        freshDisks = new TreeSet<>(freshDisks);
        scaled = scaled == null ? Set.of() : new TreeSet<>(scaled);
        resizes = resizes == null ? List.of() : List.copyOf(resizes);
        live = live == null ? Set.of() : new TreeSet<>(live);
        offeredPorts = offeredPorts == null ? List.of() : List.copyOf(offeredPorts);
    }

    public DeployOptions offering(List<Integer> ports) {
        return new DeployOptions(
                prune, freshDisks, back, update, revision, plan, scaled, resizes, live, purpose, ttlS, ports);
    }

    public boolean partial() {
        return purpose == Purpose.PARTIAL;
    }

    /** Whether the request deploys a file or rolls back, unlike a start, a scale or the change of a secret. */
    public boolean choosesFile() {
        return revision != null && !partial() && !scales();
    }

    /** Whether the request may replace an unfinished deploy. */
    public boolean replacesStuck() {
        return choosesFile() && plan == null;
    }

    public boolean scales() {
        return !scaled.isEmpty() && purpose != Purpose.ONLY;
    }

    public boolean resetsDisks(VmEntry vm) {
        return freshDisks.contains(vm.spec().name())
                || (freshDisks.contains(ALL_VMS) && !vm.spec().extras().fileServer());
    }

    public boolean reaches(VmEntry vm) {
        return scaled.isEmpty() || vm.belongsTo(scaled);
    }
}
