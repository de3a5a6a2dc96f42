package dev.stardust.scheduler.actor;

import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.SecretReferences;

/** Deletes the versions of secrets that have expired. */
record ExpiredSecrets(Catalog catalog) {
    /** A failure needs no handling, because the next tick finds the same versions. */
    void tick() {
        if (!catalog.now().all(Kind.SECRET_VERSIONS).isEmpty()) {
            var unused = catalog.change(
                    "deleting old secrets",
                    picture -> SecretReferences.deleteExpired(picture, System.currentTimeMillis()));
        }
    }
}
