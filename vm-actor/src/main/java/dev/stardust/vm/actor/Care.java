package dev.stardust.vm.actor;

import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.Rules;
import dev.stardust.vm.worker.Workers;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** What a host knows of the rules for its VMs, and has to do for them. Nothing here blocks, but where that is said. */
public interface Care {
    /** Of a host whose VMs have no rules. */
    Care NONE = new Care() {};

    /** Those of a VM; none if that is not the one which the cluster has of its name. */
    default Rules rules(VmRecord vm) {
        return Rules.NONE;
    }

    /**
     * Completes when the rules of a VM that is about to start are known, or cannot be had.
     *
     * @param anew whether it was made just now
     */
    default CompletionStage<?> learn(VmRecord vm, boolean anew) {
        return CompletableFuture.completedStage(null);
    }

    /** Returns the spec that a VM which is about to boot gets in place of its own, if its deployment has a newer one. Never fails. */
    default CompletionStage<Optional<ResolvedSpec>> newerSpec(VmRecord vm) {
        return CompletableFuture.completedStage(Optional.empty());
    }

    /** Whether it is of use to try a start now. */
    default boolean mayStart(VmRecord vm) {
        return true;
    }

    /** Null for a VM that no other host will start; else as {@link Workers#create} takes it. */
    default Supplier<CompletionStage<?>> permit(VmRecord vm) {
        return null;
    }

    /** A VM has come into another state. */
    default void changed(VmView vm) {}
}
