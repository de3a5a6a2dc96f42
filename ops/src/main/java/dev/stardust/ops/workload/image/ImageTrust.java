package dev.stardust.ops.workload.image;

import dev.stardust.cluster.security.Role;
import dev.stardust.ops.api.Caller;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Kind;

/** Decides which images may stand for a registry reference, so that no operator chooses what another user runs. */
record ImageTrust(ClusterState state, Caller caller) {
    /** Whether an operator with another prefix can give this name to another image, even just before the caller runs it. */
    boolean isForeign(String name) {
        return !(caller.isLimited() && caller.covers(name))
                && state.all(Kind.TOKENS).values().stream()
                        .filter(token -> token.role() == Role.OPERATOR && token.prefix() != null)
                        .anyMatch(token -> !token.prefix().isEmpty() && name.startsWith(token.prefix()));
    }

    /** Returns the reference that an image stands for; null if it was not pulled, or if an operator has altered it. */
    static String referenceOf(ImageEntry image) {
        return image.reference() == null || image.origin().altered() != null ? null : image.reference();
    }
}
