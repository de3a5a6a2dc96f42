package dev.stardust.ops.cluster.backup;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.cluster.ingress.IngressSettings;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.IssuerEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Decides what a restore does with the ingress of a backup. A cluster keeps the settings and keys that it has. */
record RestoredIngress(BackupState backup) {
    /** Restored after the keys and certificates, or the leader would replace them. */
    static final String SETTINGS = Kind.INGRESS.key(IngressEntry.NAME);

    private static final String PRIVATE_CA = Kind.ISSUERS.key(IssuerEntry.INTERNAL);

    boolean isUsed() {
        return !backup.keys(Kind.INGRESS, Kind.ISSUERS, Kind.CERTIFICATES).isEmpty();
    }

    /** @param importKey how to get the backup's cluster key; null if the cluster has it */
    List<String> warnings(ClusterState state, String importKey) {
        List<String> warnings = new ArrayList<>();
        if (importKey != null && isUsed()) {
            warnings.add("the ingress's certificates and private CA are not restored, because this cluster lacks the"
                    + " backup's key. It gets new ones, apart from uploads. To keep them, first " + importKey);
        } else if (backup.entries().containsKey(PRIVATE_CA)
                && state.find(Kind.ISSUERS, IssuerEntry.INTERNAL)
                        .filter(own -> !own.equals(Json.read(backup.entries().get(PRIVATE_CA), IssuerEntry.class)))
                        .isPresent()) {
            warnings.add("the ingress keeps this cluster's private CA, so clients need 'stardust ingress ca' again");
        }
        whyDisabled(state).ifPresent(warnings::add);
        return warnings;
    }

    private boolean enables(ClusterState state) {
        return backup.entries().containsKey(SETTINGS) && IngressEntry.of(state).isEmpty();
    }

    private Optional<String> whyDisabled(ClusterState state) {
        try {
            if (enables(state)) {
                IngressSettings.requireUsable(state);
            }
            return Optional.empty();
        } catch (ClusterException e) {
            return Optional.of(e.getMessage() + ", and run 'stardust ingress enable'");
        }
    }

    Change<Void> settings(ClusterState state) {
        if (!enables(state) || whyDisabled(state).isPresent()) {
            return new Change<>(List.of(), List.of(), null);
        }
        IngressEntry saved = Json.read(backup.entries().get(SETTINGS), IngressEntry.class);
        return NetworkClaims.exclusive(
                state,
                new Change<>(
                        List.of(state.unchanged(Kind.INGRESS, IngressEntry.NAME)),
                        List.of(Kind.INGRESS.put(IngressEntry.NAME, saved)),
                        null));
    }
}
