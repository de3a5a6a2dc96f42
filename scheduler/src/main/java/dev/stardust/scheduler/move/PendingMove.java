package dev.stardust.scheduler.move;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The value of {@code pending-moves/JOB/POSITION}: a move that the leader continues if its owner is gone. The moves of
 * one job run in the order of their keys.
 *
 * @param origins by name, the VMs that were on the source when the move was chosen
 */
record PendingMove(ChosenMove move, Map<String, Origin> origins, Owner owner) {
    /** Identifies a VM and its placement. The id is null if the VM has none. */
    record Origin(String id, long epoch) {
        static Origin of(ClusterState state, String vm) {
            return new Origin(state.idOf(vm), state.placed(vm).epoch());
        }
    }

    /**
     * The executor that runs a move.
     *
     * @param host the host whose node has received the user's request; null for a leader's executor
     * @param id the boot id of that node, or a random id of the leader's executor
     */
    record Owner(String host, String id) {
        boolean isLiveNode(ClusterState state) {
            return host != null && state.find(Kind.ALIVE, host).equals(Optional.of(id));
        }
    }

    static PendingMove of(ClusterState state, ChosenMove move, Owner owner) {
        Map<String, Origin> origins = new TreeMap<>();
        move.vmsOn(state, move.source()).forEach(vm -> origins.put(vm, Origin.of(state, vm)));
        return new PendingMove(move, origins, owner);
    }

    /** Returns a VM on the source that was recreated, or has moved back, since the move was chosen. */
    Optional<String> changedVm(ClusterState state) {
        return move.vmsOn(state, move.source()).stream()
                .filter(vm -> origins.containsKey(vm) && !origins.get(vm).equals(Origin.of(state, vm)))
                .findFirst();
    }

    static String nameOf(String job, int position) {
        return String.format(Locale.ROOT, "%s/%04d", job, position);
    }

    static String jobOf(String name) {
        return name.split("/", 2)[0];
    }

    static Optional<PendingMove> find(ClusterState state, String name) {
        return state.find(Kind.PENDING_MOVES, name).map(json -> Json.read(json, PendingMove.class));
    }

    /** Returns a modifiable copy of all entries, sorted by name. */
    static Map<String, PendingMove> all(ClusterState state) {
        Map<String, PendingMove> all = new TreeMap<>();
        state.all(Kind.PENDING_MOVES).forEach((name, json) -> all.put(name, Json.read(json, PendingMove.class)));
        return all;
    }

    Op put(String name) {
        return Kind.PENDING_MOVES.put(name, Json.write(this));
    }

    /** Returns the transaction that deletes an entry, unless another executor has taken it over. */
    static Change<Void> delete(ClusterState state, String name, Owner owner) {
        return new Change<>(
                List.of(state.unchanged(Kind.PENDING_MOVES, name)),
                find(state, name)
                        .filter(entry -> entry.owner().equals(owner))
                        .map(entry -> List.of(Kind.PENDING_MOVES.delete(name)))
                        .orElse(List.of()),
                null);
    }

    /** Returns the transaction that gives the abandoned moves of a job to the leader. Its result is those moves. */
    static Change<Map<String, PendingMove>> takeOver(ClusterState state, String job, Owner leader, long term) {
        Map<String, PendingMove> taken = all(state);
        taken.keySet().removeIf(name -> !jobOf(name).equals(job));
        taken.values().removeIf(entry -> entry.owner().isLiveNode(state));
        taken.replaceAll((name, entry) -> new PendingMove(entry.move(), entry.origins(), leader));
        List<Compare> when = new ArrayList<>(List.of(new Compare.InTerm(term)));
        List<Op> then = new ArrayList<>();
        taken.forEach((name, entry) -> {
            when.add(state.unchanged(Kind.PENDING_MOVES, name));
            then.add(entry.put(name));
        });
        return new Change<>(when, then, taken);
    }
}
