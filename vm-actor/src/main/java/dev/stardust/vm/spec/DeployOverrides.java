package dev.stardust.vm.spec;

import java.util.Collections;
import java.util.Map;
import java.util.TreeMap;

/**
 * The options of a deploy that replace values of its file.
 *
 * @param name the deployment's name, or null for the name in the file
 * @param ports the host ports to publish instead, by the host port in the file
 */
public record DeployOverrides(String name, Map<Integer, Integer> ports) {
    public static final DeployOverrides NONE = new DeployOverrides(null, null);

    public DeployOverrides {
        ports = ports == null ? Map.of() : Collections.unmodifiableMap(new TreeMap<>(ports));
    }
}
