package dev.stardust.ops.cluster;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Upkeep.Setting;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ClusterSubnet;
import dev.stardust.vm.state.CpuBaseline;
import dev.stardust.vm.state.HostLabels;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import dev.stardust.vm.state.StateCache;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Reads and changes cluster settings and host labels, and resets the cluster key. */
public record ClusterSettings(Supplier<StateCache> stateCache, Supplier<RaftKvStore> kvStore) {
    public CompletionStage<Setting[]> settings() {
        return stateCache.get().shown().thenApply(clusterState -> Stream.of(ClusterSetting.values())
                .map(setting -> new Setting(setting.label(), setting.in(clusterState)))
                .toArray(Setting[]::new));
    }

    public CompletionStage<Setting> set(ClusterSetting setting, String value) {
        Op write = setting.set(value);
        if (setting == ClusterSetting.NETWORK_SUBNET) {
            ClusterSubnet subnet = ClusterSubnet.parse(value);
            return stateCache
                    .get()
                    .change(
                            "setting " + setting.label(),
                            clusterState -> NetworkClaims.setSubnet(
                                    clusterState, subnet, new Setting(setting.label(), subnet.toString())));
        }

        return stateCache
                .get()
                .change(
                        "setting " + setting.label(),
                        clusterState -> new Change<>(
                                List.of(),
                                List.of(write),
                                new Setting(
                                        setting.label(),
                                        value,
                                        warning(setting, value, clusterState).orElse(null))));
    }

    private static Optional<String> warning(ClusterSetting setting, String value, ClusterState clusterState) {
        int hosts = clusterState.hosts().size();
        return switch (setting) {
            case CPU_BASELINE -> CpuBaseline.warning(value, clusterState);
            case COPIES ->
                Optional.of("each chunk has only as many copies as the cluster has hosts, which is " + hosts)
                        .filter(text -> Integer.parseInt(value) > hosts);
            default -> Optional.empty();
        };
    }

    public CompletionStage<Upkeep.Labels> label(String name, Map<String, String> changes) {
        return stateCache.get().change("labelling host " + name, clusterState -> {
            String host = clusterState.hostNamed(name);
            Map<String, String> labels = new TreeMap<>(
                    clusterState.find(Kind.LABELS, host).map(HostLabels::labels).orElse(Map.of()));
            changes.forEach((key, text) -> {
                if (text == null || text.isEmpty()) {
                    labels.remove(key);
                } else if (RunPolicy.LABEL.matcher(key).matches()
                        && RunPolicy.LABEL.matcher(text).matches()) {
                    labels.put(key, text);
                } else {
                    throw new ClusterException(ErrorCode.USAGE, RunPolicy.LABEL_RULE);
                }
            });
            if (labels.size() > RunPolicy.MOST_LABELS) {
                throw new ClusterException(
                        ErrorCode.USAGE, "a host can have at most " + RunPolicy.MOST_LABELS + " labels");
            }
            return new Change<>(
                    List.of(clusterState.unchanged(Kind.LABELS, host)),
                    changes.isEmpty() ? List.of() : List.of(Kind.LABELS.put(host, new HostLabels(labels))),
                    new Upkeep.Labels(labels));
        });
    }

    public CompletionStage<Named> resetKey() {
        StateCache stateCache = this.stateCache.get();
        return kvStore.get()
                .change("resetting the cluster key", state -> KeyEntries.reset(state, stateCache.now()::hostName))
                .thenApply(Named::new);
    }
}
