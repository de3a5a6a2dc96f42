package dev.stardust.ops.api;

import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ExpiryEntry;
import java.util.function.Supplier;

/** Recognizes the requests that only repeat a time to live. Clients send so many that no log records them. */
public final class Renewals {
    private Renewals() {}

    /** Whether the request sets the time to live that its VM or snapshot has, which can only postpone the removal. */
    public static boolean includes(Operation<?, ?> operation, Call<?> call, Supplier<ClusterState> state) {
        return call.body() instanceof Vms.Ttl ttl
                && (operation.equals(Vms.TTL)
                                ? ExpiryEntry.ofVm(state.get(), call.word("vm"))
                                : ExpiryEntry.ofSnapshot(state.get(), call.word("snapshot")))
                        .map(ExpiryEntry::ttlS)
                        .filter(current -> current.equals(ttl.ttlS()))
                        .isPresent();
    }
}
