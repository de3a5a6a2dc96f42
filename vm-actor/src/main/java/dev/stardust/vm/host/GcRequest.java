package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.guest.GcReport;
import dev.stardust.vm.spec.GcPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.GcStats;
import dev.stardust.vm.state.Kind;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Asks a VM's host to collect the guest's garbage.
 *
 * @param trigger the reason to record; null to only prepare the VM and list its JVMs and hooks
 */
public record GcRequest(String vm, String trigger, int timeoutS, ActorRef<Response> replyTo)
        implements HostActor.Command, ClusterMessage {
    /**
     * The host's response.
     *
     * @param run null if no collection was attempted
     */
    public record Response(VmReply reply, GcStats.Run run, GcReport report) implements ClusterMessage {}

    /**
     * Collects a guest's garbage if its policy asks for that before an operation. The stage never fails, and completes
     * within the policy's timeout.
     *
     * @param maxS the longest delay that the operation tolerates
     */
    public static CompletionStage<Void> before(
            String operation, HostClient hosts, ClusterState state, String vm, int maxS) {
        GcPolicy policy =
                state.find(Kind.VMS, vm).map(entry -> entry.ruled().gc()).orElse(GcPolicy.OFF);
        if (!policy.before().contains(operation)) {
            return CompletableFuture.completedStage(null);
        }
        int timeoutS = Math.min(maxS, policy.timeoutS());
        return CompletableFuture.completedStage(vm)
                .thenApply(state::requireAlive)
                .thenCompose(host -> hosts.<Response>ask(
                        host,
                        Duration.ofSeconds(timeoutS),
                        "collecting garbage in VM " + vm,
                        replyTo -> new GcRequest(vm, operation, timeoutS, replyTo)))
                .handle((response, failure) -> null);
    }

    /**
     * Like {@link #before}, for an operation that saves the VM. {@code useful} is false if, for example, it saves no
     * memory.
     */
    public static CompletionStage<Void> beforeSave(
            String operation, HostClient hosts, ClusterState state, String vm, boolean useful) {
        return useful
                ? before(operation, hosts, state, vm, GcPolicy.MAX_TIMEOUT_S)
                : CompletableFuture.completedStage(null);
    }
}
