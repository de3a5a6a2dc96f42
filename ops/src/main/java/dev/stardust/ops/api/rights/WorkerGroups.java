package dev.stardust.ops.api.rights;

import dev.stardust.cluster.security.Role;
import dev.stardust.ops.api.Caller;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.TokenEntry;
import java.util.Collection;
import java.util.stream.Collectors;

/**
 * Decides which VMs may share a worker: those in which the same operators may act. A guest that compromises its worker
 * then reaches no VM that its token could not reach anyway.
 */
public final class WorkerGroups {
    private WorkerGroups() {}

    /** Returns a text that is equal for such VMs. It is empty for the VMs that only administrators control. */
    public static String of(ResolvedSpec vm, Collection<TokenEntry> tokens) {
        return tokens.stream()
                .filter(token -> token.role() == Role.OPERATOR)
                .map(token -> new Caller("", "", token.role(), token.prefix(), token.grants()))
                .filter(caller -> SpecRights.mayControl(caller, vm))
                .map(caller ->
                        "--prefix=" + caller.prefix() + " " + caller.grants().options())
                .distinct()
                .sorted()
                .collect(Collectors.joining("\n"));
    }
}
