package dev.stardust.vm.host.service;

import dev.stardust.vm.state.ResolvedSpec;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Decides for each start on this host whether the VM resumes a cached boot, waits for the boot of an equal VM, or boots and
 * is saved. An image boot is preferred, because its guest has mounted the root already. Thread-safe.
 */
final class BootPlanner {
    /** Each image boot that VMs of this host run from needs a memory file. Further images use their kernel boot. */
    static final int MAX_IMAGE_FILES = 8;

    /** The keys that a VM may use. Each is null if it has no such boot. */
    record Keys(String image, String kernel) {
        static final Keys NONE = new Keys(null, null);
    }

    sealed interface Plan {}

    record Resume(String key, ResolvedSpec saved) implements Plan {}

    /** The caller plans again once the boot is cached, or never will be. */
    record Await(CompletionStage<?> boot) implements Plan {}

    record Boot() implements Plan {}

    /** The promise of one VM to save a boot. */
    private record Claim(String vm, CompletableFuture<Void> over) {}

    private final Function<String, Optional<ResolvedSpec>> cache;
    private final Duration patience;
    private final Map<String, Claim> claims = new HashMap<>();

    /** By VM. A VM waits only once for each key, so that boots which cannot be saved do not run one after another. */
    private final Map<String, Set<String>> awaited = new HashMap<>();

    /** The memory of the image boot that each VM runs from. */
    private final Map<String, String> imageFiles = new HashMap<>();

    /** @param patience how long a claim makes other VMs wait */
    BootPlanner(Function<String, Optional<ResolvedSpec>> cache, Duration patience) {
        this.cache = cache;
        this.patience = patience;
    }

    synchronized Plan plan(String vm, Keys keys) {
        if (keys.image != null) {
            Optional<ResolvedSpec> saved = cache.apply(keys.image);
            if (saved.isEmpty() && !claim(vm, keys.image)) {
                return new Await(claims.get(keys.image).over);
            }
            if (saved.isPresent()
                    && (keys.kernel == null || hasSpaceFor(saved.get().memory()))) {
                release(vm, keys.image);
                runsFrom(vm, saved.get().memory());
                return new Resume(keys.image, saved.get());
            }
        }
        if (keys.kernel == null) {
            return new Boot();
        }
        Optional<ResolvedSpec> saved = cache.apply(keys.kernel);
        if (saved.isPresent()) {
            return new Resume(keys.kernel, saved.get());
        }
        return claim(vm, keys.kernel) ? new Boot() : new Await(claims.get(keys.kernel).over);
    }

    private boolean hasSpaceFor(String memory) {
        return imageFiles.containsValue(memory) || new HashSet<>(imageFiles.values()).size() < MAX_IMAGE_FILES;
    }

    /** Returns false if the VM should wait for another one. */
    private boolean claim(String vm, String key) {
        Claim held = claims.get(key);
        if (held == null || (held.over.isDone() && !held.vm.equals(vm))) {
            claims.put(
                    key,
                    new Claim(
                            vm,
                            new CompletableFuture<Void>()
                                    .completeOnTimeout(null, patience.toMillis(), TimeUnit.MILLISECONDS)));
            return true;
        }
        return held.vm.equals(vm)
                || !awaited.computeIfAbsent(vm, first -> new HashSet<>()).add(key);
    }

    /** Notes that a VM runs from the memory of an image boot. */
    synchronized void runsFrom(String vm, String memory) {
        imageFiles.put(vm, memory);
    }

    /** Returns whether the VM is the one that saves this boot. The key may be null. */
    synchronized boolean saves(String vm, String key) {
        return claims.containsKey(key) && claims.get(key).vm.equals(vm);
    }

    /** Ends a VM's claim, whether or not it has saved the boot. */
    synchronized void release(String vm, String key) {
        if (saves(vm, key)) {
            claims.remove(key).over.complete(null);
        }
    }

    /** Forgets a VM that no longer runs. */
    synchronized void forget(String vm, Keys keys) {
        release(vm, keys.image);
        release(vm, keys.kernel);
        awaited.remove(vm);
        imageFiles.remove(vm);
    }
}
