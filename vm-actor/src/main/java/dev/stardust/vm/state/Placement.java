package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonProperty;

/**
 * The host that owns a VM, under the cluster state key {@code placements/VM}.
 *
 * @param host id of the host
 * @param epoch increases by one each time the placement changes
 */
public record Placement(@JsonProperty(required = true) String host, @JsonProperty(required = true) long epoch) {
    /** The key prefix of placements in the cluster state. */
    public static final String PREFIX = "placements/";

    public Placement {
        if (host == null || host.isEmpty() || epoch < 0) {
            throw new IllegalArgumentException("a placement needs a host and a non-negative epoch");
        }
    }

    /** Returns the cluster state key of a VM's placement. */
    public static String key(String vm) {
        return PREFIX + vm;
    }

    public String toJson() {
        return Json.write(this);
    }

    /**
     * Parses a stored placement.
     *
     * @throws IllegalArgumentException if the JSON is not a placement; the message names the key
     */
    public static Placement parse(String vm, String json) {
        try {
            return Json.read(json, Placement.class);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(key(vm) + ": " + e.getMessage(), e);
        }
    }
}
