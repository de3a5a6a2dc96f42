package dev.stardust.ops.cluster.backup;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ExpiryEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import java.util.List;

/** The VMs and snapshots of a backup that have a time to live. Has no side effects. */
record RestoredExpiries(BackupState backup) {
    private static final String PREFIX = Kind.EXPIRIES.key("");

    /** Returns the keys of the VMs and snapshots. */
    List<String> owners() {
        return backup.keys(Kind.EXPIRIES).stream()
                .map(key -> key.substring(PREFIX.length()))
                .filter(key -> backup.entries().containsKey(key) || isVm(key))
                .toList();
    }

    private boolean isVm(String key) {
        String prefix = Kind.VMS.key("");
        return key.startsWith(prefix)
                && (backup.vms().containsKey(key.substring(prefix.length()))
                        || backup.stopped().containsKey(key.substring(prefix.length())));
    }

    private ExpiryEntry saved(String owner) {
        return Json.read(backup.entries().get(Kind.EXPIRIES.key(owner)), ExpiryEntry.class);
    }

    /** Whether the key is the expiry of an object that the cluster has. Its time to live may have been removed since. */
    static boolean isOfExisting(String key, KvState state) {
        return key.startsWith(PREFIX)
                && state.get(key.substring(PREFIX.length())).isPresent();
    }

    List<String> warnings() {
        return owners().stream()
                .map(owner ->
                        "the --ttl of " + (isVm(owner) ? "VM " : "snapshot ") + owner.substring(owner.indexOf('/') + 1)
                                + " starts again: it is removed " + saved(owner).ttlS() + " s after the restore")
                .toList();
    }

    /** Returns the transaction that starts a restored time to live again. */
    Change<Void> renewal(ClusterState state, String owner) {
        return new Change<>(
                List.of(state.unchanged(Kind.EXPIRIES, owner)),
                state.find(Kind.EXPIRIES, owner).filter(saved(owner)::equals).stream()
                        .map(entry -> Kind.EXPIRIES.put(owner, ExpiryEntry.starting(entry.owner(), entry.ttlS())))
                        .toList(),
                null);
    }
}
