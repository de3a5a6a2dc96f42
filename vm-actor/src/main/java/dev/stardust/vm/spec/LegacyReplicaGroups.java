package dev.stardust.vm.spec;

/** Supplies the replica group that Stardust 0.3 and earlier did not record. */
public final class LegacyReplicaGroups {
    private LegacyReplicaGroups() {}

    /** Returns the name without its number. That is wrong for a single VM with a name such as {@code postgres-16}. */
    public static String guess(String vm) {
        return vm.replaceFirst("-[0-9]+$", "");
    }
}
