package dev.stardust.vm.host;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.time.Duration;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Host client: sends VM requests to the {@link HostActor} of any host in the cluster, and queries the state of its VMs.
 */
public final class HostClient {
    private static final Duration DESCRIBE_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration FIND_TIMEOUT = Duration.ofSeconds(15);

    private final Hosts hosts;

    public HostClient(Hosts hosts) {
        this.hosts = hosts;
    }

    /** Returns the underlying transport to the hosts' actors. */
    public Hosts hosts() {
        return hosts;
    }

    /** Sends a request to a host's {@link HostActor}. */
    public <R> CompletionStage<R> ask(
            String host, Duration timeout, String what, Function<ActorRef<R>, HostActor.Command> message) {
        return hosts.<HostActor.Command, R>ask(host, HostActor.NAME, timeout, what, message);
    }

    /** Sends a request about one VM. If the host does not respond, the result is a failed reply, not an exception. */
    public CompletionStage<VmReply> tell(
            String host, String vm, Duration timeout, Function<ActorRef<VmReply>, HostActor.Command> message) {
        return ask(host, timeout, "VM " + vm, message).exceptionally(failure -> failed(vm, failure));
    }

    /** Converts an exception to a failed reply. */
    public static VmReply failed(String vm, Throwable failure) {
        ErrorCode code = Causes.of(failure) instanceof ClusterException e ? e.code() : ErrorCode.INTERNAL;
        return VmReply.failed(vm, code, Causes.text(failure));
    }

    /** Returns a host's view of a VM, or empty if the host does not have the VM or does not respond. */
    public CompletionStage<Optional<VmView>> look(String host, String vm) {
        return find(host, vm, DESCRIBE_TIMEOUT).exceptionally(failure -> Optional.empty());
    }

    /**
     * Returns a host's view of a VM, or empty if the host does not have the VM. Waits for a slow host, and fails if the
     * host does not respond. Use it wherever a missing VM would let a check or a step be skipped.
     */
    public CompletionStage<Optional<VmView>> find(String host, String vm) {
        return find(host, vm, FIND_TIMEOUT);
    }

    private CompletionStage<Optional<VmView>> find(String host, String vm, Duration timeout) {
        return describe(host, vm, "", timeout)
                .thenApply(report ->
                        report.vms().stream().filter(v -> v.name().equals(vm)).findFirst());
    }

    /** Fails within seconds unless a host responds about a VM. */
    public CompletionStage<Void> requireResponse(String host, String vm) {
        return find(host, vm, DESCRIBE_TIMEOUT).thenAccept(view -> {});
    }

    /** Returns a host's views of all its VMs, by name. Fails if the host does not respond. */
    public CompletionStage<Map<String, VmView>> look(String host) {
        return describeFrom(host, "", new TreeMap<>());
    }

    private CompletionStage<Map<String, VmView>> describeFrom(
            String host, String after, NavigableMap<String, VmView> known) {
        return describe(host, "", after, DESCRIBE_TIMEOUT).thenCompose(report -> {
            report.vms().forEach(view -> known.put(view.name(), view));
            return report.more()
                    ? describeFrom(host, known.lastKey(), known)
                    : CompletableFuture.<Map<String, VmView>>completedFuture(known);
        });
    }

    private CompletionStage<HostActor.HostReport> describe(String host, String vm, String after, Duration timeout) {
        return ask(host, timeout, "listing the host's VMs", told -> new HostActor.Describe(vm, after, told));
    }
}
