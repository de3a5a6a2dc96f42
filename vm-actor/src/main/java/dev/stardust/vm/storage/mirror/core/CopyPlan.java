package dev.stardust.vm.storage.mirror.core;

import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.state.MirrorEntry.State;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;

/**
 * The copies that a mirror should have.
 *
 * @param hosts the hosts of all copies, including the primary's
 * @param alive the hosts whose nodes run
 * @param minCopies the number of hosts that a flush must reach
 */
public record CopyPlan(List<String> hosts, Set<String> alive, int minCopies) {
    /** Adds the missing copies, and removes the unwanted ones that no longer protect the data. */
    public List<Copy> applyTo(List<Copy> copies, String primary, Supplier<String> newIds) {
        List<Copy> next = new ArrayList<>(copies);
        for (String host : hosts) {
            if (next.stream().noneMatch(copy -> copy.host().equals(host))) {
                next.add(new Copy(newIds.get(), host, State.NEW));
            }
        }
        List<Copy> wanted =
                next.stream().filter(copy -> hosts.contains(copy.host())).toList();
        long protecting = wanted.stream().filter(Copy::inSync).count();
        boolean replaced = protecting >= minCopies
                && wanted.stream().allMatch(copy -> copy.inSync() || !alive.contains(copy.host()));
        next.removeIf(
                copy -> !hosts.contains(copy.host()) && !copy.id().equals(primary) && (replaced || !copy.inSync()));
        return next;
    }

    /** A higher minimum applies once it is met, so that a guest does not wait for the copy to a cluster's second host. */
    int minimumFor(MirrorEntry entry, List<Copy> copies) {
        boolean met = copies.stream().filter(Copy::inSync).count() >= minCopies;
        return met ? minCopies : Math.min(minCopies, entry.minCopies());
    }

    /** Whether an entry needs a change, apart from the states of its copies. */
    public boolean changes(MirrorEntry entry) {
        return !applyTo(entry.copies(), entry.primary(), () -> "").equals(entry.copies())
                || minimumFor(entry, entry.copies()) != entry.minCopies();
    }
}
