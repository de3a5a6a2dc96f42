package dev.stardust.vm.state;

import java.util.Optional;

/** Where a VM's machine gets its initial state: from a boot, from saved state, or from an incoming migration. */
public sealed interface StartSource {
    /** Starts the key of a cached boot that was saved before any disk was read. */
    String KERNEL_BOOT_PREFIX = "kernel-";

    /** The machine boots its kernel or BIOS. */
    record ColdBoot() implements StartSource {}

    /**
     * The machine resumes from saved state.
     *
     * @param name the name of the base or snapshot, or the key of the cached boot
     */
    record Restore(SavedState saved, Origin origin, String name) implements StartSource {
        /** Marks a cached boot in {@link ResolvedSpec#base}. No name of a base or snapshot starts with it. */
        private static final String CACHED_BOOT_PREFIX = "boot:";

        private static Restore decode(ResolvedSpec spec) {
            SavedState saved = new SavedState(spec.memory(), spec.state());
            if (spec.base().startsWith(CACHED_BOOT_PREFIX)) {
                return new Restore(saved, Origin.CACHED_BOOT, spec.base().substring(CACHED_BOOT_PREFIX.length()));
            }
            return new Restore(saved, spec.itself() == null ? Origin.OTHER_VM : Origin.SAME_VM, spec.base());
        }

        /** Returns the value for {@link ResolvedSpec#base}. */
        String storedBase() {
            return isCachedBoot() ? CACHED_BOOT_PREFIX + name : name;
        }

        /** Returns the value for {@link ResolvedSpec#itself}. */
        Boolean storedItself() {
            return origin == Origin.SAME_VM ? true : null;
        }

        /** Returns whether the saved state only replaces a boot, so that the VM loses nothing by booting instead. */
        public boolean isCachedBoot() {
            return origin == Origin.CACHED_BOOT;
        }

        @Override
        public boolean mountsDisks() {
            return isCachedBoot() && name.startsWith(KERNEL_BOOT_PREFIX);
        }
    }

    /**
     * The machine receives its state from another host.
     *
     * @param base the saved state that the VM originally resumed from, whose unchanged pages are not transferred
     * @param tag marks the machine as the target of one migration attempt
     * @param postCopy whether the guest resumes before all its pages have arrived
     */
    record IncomingMigration(Optional<SavedState> base, String tag, boolean postCopy) implements StartSource {}

    /**
     * The machine continues a sleeping VM.
     *
     * @param memory the file to map as its RAM; null if the RAM is loaded afterwards
     */
    record Wake(String memory) implements StartSource {}

    /** Returns whether the new machine waits for the state of a guest that was running. */
    default boolean continuesGuest() {
        return this instanceof IncomingMigration || this instanceof Wake;
    }

    /** Whose state a {@link Restore} resumes. */
    enum Origin {
        /** A cached boot. The guest gets its own identity. */
        CACHED_BOOT,
        /** A base or snapshot of another VM. The guest is a clone and gets its own identity. */
        OTHER_VM,
        /** A snapshot of this VM. The guest keeps its identity. */
        SAME_VM
    }

    /** Returns how a VM with this spec starts: {@link ColdBoot} or {@link Restore}. */
    static StartSource of(ResolvedSpec spec) {
        return spec.base() == null ? new ColdBoot() : Restore.decode(spec);
    }

    /** Returns the source of a VM that migrates to this host. */
    static IncomingMigration incoming(ResolvedSpec spec, String tag) {
        return new IncomingMigration(SavedState.of(spec), tag, false);
    }

    /** Returns whether the machine boots, instead of receiving a state. */
    default boolean isColdBoot() {
        return this instanceof ColdBoot;
    }

    /** Returns whether the guest has yet to read its disks, so that they may have any size and content. */
    default boolean mountsDisks() {
        return isColdBoot();
    }
}
