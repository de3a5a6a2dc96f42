package dev.stardust.vm.state;

import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Builds and reads the names in {@link Kind#STALE_DISKS}: the VMs that have failed over while their former host still
 * has their disks.
 */
public final class StaleDisks {
    private static final String SEPARATOR = "/";

    private StaleDisks() {}

    public static String name(String host, String vm) {
        return host + SEPARATOR + vm;
    }

    public static boolean isOn(ClusterState state, String host, String vm) {
        return state.find(Kind.STALE_DISKS, name(host, vm)).isPresent();
    }

    public static List<String> vmsOn(ClusterState state, String host) {
        String prefix = name(host, "");
        return state.all(Kind.STALE_DISKS).keySet().stream()
                .filter(name -> name.startsWith(prefix))
                .map(name -> name.substring(prefix.length()))
                .toList();
    }

    public static Set<String> hostsOf(ClusterState state, String vm) {
        String suffix = name("", vm);
        return state.all(Kind.STALE_DISKS).keySet().stream()
                .filter(name -> name.endsWith(suffix))
                .map(name -> name.substring(0, name.length() - suffix.length()))
                .collect(Collectors.toSet());
    }
}
