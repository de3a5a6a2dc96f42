package dev.stardust.ops.cluster;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Upkeep.Setting;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.ClusterSubnet;
import dev.stardust.vm.catalog.CpuBaseline;
import dev.stardust.vm.catalog.HostLabels;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.NetworkClaims;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.spec.Rules;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Reads and changes cluster settings and host labels, and resets the cluster key. */
public record ClusterSettings(Supplier<Catalog> catalog, Supplier<RaftRegistry> registry) {
    public CompletionStage<Setting[]> settings() {
        return catalog.get().shown().thenApply(picture -> Stream.of(ClusterSetting.values())
                .map(setting -> new Setting(setting.label(), setting.in(picture)))
                .toArray(Setting[]::new));
    }

    public CompletionStage<Setting> set(ClusterSetting setting, String value) {
        Op write = setting.set(value);
        if (setting == ClusterSetting.NETWORK_SUBNET) {
            ClusterSubnet subnet = ClusterSubnet.parse(value);
            return catalog.get()
                    .change(
                            "setting " + setting.label(),
                            picture -> NetworkClaims.setSubnet(
                                    picture, subnet, new Setting(setting.label(), subnet.toString())));
        }

        return catalog.get()
                .change(
                        "setting " + setting.label(),
                        picture -> new Change<>(
                                List.of(),
                                List.of(write),
                                new Setting(
                                        setting.label(),
                                        value,
                                        warning(setting, value, picture).orElse(null))));
    }

    private static Optional<String> warning(ClusterSetting setting, String value, Picture picture) {
        int hosts = picture.hosts().size();
        return switch (setting) {
            case CPU_BASELINE -> CpuBaseline.warning(value, picture);
            case COPIES ->
                Optional.of("each chunk has only as many copies as the cluster has hosts, which is " + hosts)
                        .filter(text -> Integer.parseInt(value) > hosts);
            default -> Optional.empty();
        };
    }

    public CompletionStage<Upkeep.Labels> label(String name, Map<String, String> changes) {
        return catalog.get().change("labelling host " + name, picture -> {
            String host = picture.hostNamed(name);
            Map<String, String> labels = new TreeMap<>(
                    picture.find(Kind.LABELS, host).map(HostLabels::labels).orElse(Map.of()));
            changes.forEach((key, text) -> {
                if (text == null || text.isEmpty()) {
                    labels.remove(key);
                } else if (Rules.LABEL.matcher(key).matches()
                        && Rules.LABEL.matcher(text).matches()) {
                    labels.put(key, text);
                } else {
                    throw new ClusterException(ErrorCode.USAGE, Rules.LABEL_RULE);
                }
            });
            if (labels.size() > Rules.MOST_LABELS) {
                throw new ClusterException(ErrorCode.USAGE, "a host can have at most " + Rules.MOST_LABELS + " labels");
            }
            return new Change<>(
                    List.of(picture.unchanged(Kind.LABELS, host)),
                    changes.isEmpty() ? List.of() : List.of(Kind.LABELS.put(host, new HostLabels(labels))),
                    new Upkeep.Labels(labels));
        });
    }

    public CompletionStage<Named> resetKey() {
        Catalog catalog = this.catalog.get();
        return registry.get()
                .change("resetting the cluster key", state -> KeyEntries.reset(state, catalog.now()::hostName))
                .thenApply(Named::new);
    }
}
