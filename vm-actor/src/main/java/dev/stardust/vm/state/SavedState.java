package dev.stardust.vm.state;

import java.util.Optional;

/**
 * The saved memory and device state of a VM, from which a machine can resume instead of booting.
 *
 * @param memory the id of the memory's manifest, in hex
 * @param deviceState the reference to the saved CPU and device state; see {@link StoredState}
 */
public record SavedState(String memory, String deviceState) {
    /** Returns the state that a snapshot holds or that a VM resumes from, or empty if the spec has no saved memory. */
    public static Optional<SavedState> of(ResolvedSpec spec) {
        return Optional.ofNullable(spec.memory()).map(memory -> new SavedState(memory, spec.state()));
    }
}
