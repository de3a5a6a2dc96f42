package dev.stardust.migration.core;

import java.util.Objects;

/**
 * Identifies one attempt to live-migrate one VM.
 *
 * @param id globally unique, for example a random UUID; the request ids of the attempt's transactions derive from
 *     it
 * @param vm the VM's name
 * @param source the id of the host that runs the VM
 * @param target the id of the destination host
 * @param epoch the placement's epoch on the source; a commit makes it {@code epoch + 1}, a take-back {@code epoch +
 *     2}
 */
public record Attempt(String id, String vm, String source, String target, long epoch) {
    public Attempt {
        Objects.requireNonNull(id, "id");
        Objects.requireNonNull(vm, "vm");
        Objects.requireNonNull(source, "source");
        Objects.requireNonNull(target, "target");
        if (source.equals(target)) {
            throw new IllegalArgumentException("VM " + vm + " is already on " + target + ": choose another host");
        }
        if (epoch < 0) {
            throw new IllegalArgumentException("epoch " + epoch + " of VM " + vm + " is negative");
        }
    }

    /** Whether this attempt starts from the placement that {@code earlier} committed. */
    boolean follows(Attempt earlier) {
        return source.equals(earlier.target) && epoch == earlier.epoch + 1;
    }
}
