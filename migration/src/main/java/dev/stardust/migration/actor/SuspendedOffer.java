package dev.stardust.migration.actor;

import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.state.Json;

/**
 * The field of a migration's offer, and of its session, for a VM that is not simply running. A paused VM stays paused
 * throughout. A sleeping VM wakes for the migration, so that the target proves that it can load the guest.
 *
 * @param suspended null if the VM is running
 */
record SuspendedOffer(VmRecord.Suspended suspended) {
    static SuspendedOffer in(String json) {
        return Json.read(json, SuspendedOffer.class);
    }

    static SuspendedOffer of(VmRecord vm) {
        boolean suspended = vm.state() == VmState.PAUSED || vm.state() == VmState.SLEEPING;
        return new SuspendedOffer(suspended ? new VmRecord.Suspended(vm.state(), vm.reason(), vm.reasonCode()) : null);
    }

    boolean isPaused() {
        return suspended != null && suspended.state() == VmState.PAUSED;
    }

    boolean isSleeping() {
        return suspended != null && suspended.state() == VmState.SLEEPING;
    }

    String addedTo(String json) {
        return suspended == null ? json : JsonFields.with(json, this);
    }
}
