package dev.stardust.vm.catalog;

import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Builds and reads the names in {@link Kind#LEFT_BEHIND}: the VMs that have failed over while their former host still
 * has their disks.
 */
public final class LeftBehind {
    private static final String SEPARATOR = "/";

    private LeftBehind() {}

    public static String name(String host, String vm) {
        return host + SEPARATOR + vm;
    }

    public static boolean isOn(Picture picture, String host, String vm) {
        return picture.find(Kind.LEFT_BEHIND, name(host, vm)).isPresent();
    }

    public static List<String> vmsOn(Picture picture, String host) {
        String prefix = name(host, "");
        return picture.all(Kind.LEFT_BEHIND).keySet().stream()
                .filter(name -> name.startsWith(prefix))
                .map(name -> name.substring(prefix.length()))
                .toList();
    }

    public static Set<String> hostsOf(Picture picture, String vm) {
        String suffix = name("", vm);
        return picture.all(Kind.LEFT_BEHIND).keySet().stream()
                .filter(name -> name.endsWith(suffix))
                .map(name -> name.substring(0, name.length() - suffix.length()))
                .collect(Collectors.toSet());
    }
}
