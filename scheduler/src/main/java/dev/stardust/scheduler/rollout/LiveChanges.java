package dev.stardust.scheduler.rollout;

import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.rollout.DeploymentPlan.Step;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.Reconfigure;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ResizeEntry;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.worker.client.WorkerUse;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/**
 * The hosts' verdicts on which changes of a deploy they can apply to running VMs.
 *
 * @param needsRestart by VM, the reason for each field that cannot change live. Lists only running Linux VMs whose size
 *     or devices change
 */
public record LiveChanges(Map<String, Map<String, String>> needsRestart) {
    public static final LiveChanges NONE = new LiveChanges(Map.of());

    /** The fields of a deployment file that hotplug can change. */
    static final Set<String> FIELDS = Set.of("cpus", "memory", SpecChange.DISK_SIZE, "disks", "networks", "volumes");

    static final String NEEDS_FENCING = "the VM could then fail over, which needs a fenced worker";

    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    /** Further dry runs wait, because Pekko drops the messages that overflow its queue. */
    private static final int MAX_OPEN_DRY_RUNS = 200;

    /** Asks the hosts for a dry run. Fails if a living host does not respond, so that a slow host causes no restart. */
    public static CompletionStage<LiveChanges> ask(
            HostClient hosts, ClusterState state, String deployment, List<VmEntry> wanted, DeployOptions options) {
        if (wanted.stream()
                .noneMatch(vm -> vm.spec().linux() != null
                        && state.vms().containsKey(vm.spec().name()))) {
            return CompletableFuture.completedStage(NONE);
        }
        Map<String, Map<String, String>> verdicts = new ConcurrentHashMap<>();
        AsyncPermits permits = new AsyncPermits(MAX_OPEN_DRY_RUNS);
        // Asynchronous, because a long run of requests that fail at once would overflow the stack.
        return CompletableFuture.allOf(DeploymentDiff.of(state, deployment, wanted, options).steps().stream()
                        .filter(step -> isCandidate(step)
                                && state.living().contains(step.place().host()))
                        .map(step -> permits.run(() -> Hosts.later(Duration.ZERO, () -> verdict(hosts, step)))
                                .thenAccept(found -> found.ifPresent(reasons -> verdicts.put(step.vm(), reasons))))
                        .toArray(CompletableFuture[]::new))
                .thenApply(done -> new LiveChanges(verdicts));
    }

    private static boolean isCandidate(Step step) {
        return !step.change().freshDisk()
                && !Collections.disjoint(FIELDS, step.change().differences())
                && step.before().spec().linux() != null;
    }

    private static CompletionStage<Optional<Map<String, String>>> verdict(HostClient hosts, Step step) {
        String host = step.place().host();
        return hosts.<Reconfigure.Result>ask(
                        host,
                        TIMEOUT,
                        "planning the change of VM " + step.vm(),
                        replyTo -> new Reconfigure(
                                step.vm(), step.entry().spec(), ResizeEntry.DEFAULT_TIMEOUT_S, true, replyTo))
                .thenCombine(
                        hosts.look(host, step.vm()),
                        (result, view) -> !result.reply().ok()
                                        || view.filter(seen -> !seen.in(VmState.RUNNING, VmState.SLEEPING))
                                                .isPresent()
                                ? Optional.empty()
                                : Optional.of(reasons(
                                        step,
                                        result.needsRestart(),
                                        view.filter(seen -> WorkerUse.isFenced(seen.worker()))
                                                .isPresent())));
    }

    /**
     * Adds the reasons that the host cannot know. A VM that stops failing over because of a mount may stay in its
     * fenced worker.
     */
    static Map<String, String> reasons(Step step, Map<String, String> ofHost, boolean fenced) {
        Map<String, String> reasons = new TreeMap<>(ofHost);
        step.change().differences().stream()
                .filter(field -> !FIELDS.contains(field))
                .forEach(field -> reasons.putIfAbsent(field, "it is fixed while the VM runs"));
        if (step.before().failsOver() != step.entry().failsOver()) {
            if (!step.before().ruled().equals(step.entry().ruled())) {
                reasons.put(DeploymentPlan.RESTART, "turning failover on or off needs another kind of worker");
            } else if (step.entry().failsOver() && !fenced) {
                reasons.putIfAbsent("volumes", NEEDS_FENCING);
            }
        }
        return reasons;
    }

    /** Returns the VMs that need no restart. */
    public Set<String> live() {
        return needsRestart.keySet().stream()
                .filter(vm -> needsRestart.get(vm).isEmpty())
                .collect(Collectors.toSet());
    }
}
