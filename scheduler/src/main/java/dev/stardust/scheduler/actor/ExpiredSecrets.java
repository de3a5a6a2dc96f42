package dev.stardust.scheduler.actor;

import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.SecretReferences;
import dev.stardust.vm.state.StateCache;

/** Deletes the versions of secrets that have expired. */
record ExpiredSecrets(StateCache stateCache) {
    /** A failure needs no handling, because the next tick finds the same versions. */
    void tick() {
        if (!stateCache.now().all(Kind.SECRET_VERSIONS).isEmpty()) {
            var unused = stateCache.change(
                    "deleting old secrets", state -> SecretReferences.deleteExpired(state, System.currentTimeMillis()));
        }
    }
}
