package dev.stardust.vm.spec.device;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.TextNode;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** Lists all optional device kinds in slot order. Append new kinds at the end, so that saved states stay loadable. */
public final class DeviceKinds {
    public static final List<DeviceKind> ALL = List.of(new Rng(), new Vsock(), new Balloon(), new Cd(), new Console());

    /** The name of the balloon, which is the only kind that can be added to a running VM. */
    public static final String BALLOON = "balloon";

    /** The settings of a device that the host added for its own use. */
    public static final JsonNode IMPLICIT = TextNode.valueOf("implicit");

    /** The settings of the balloon that an overcommitted host adds. */
    public static final JsonNode ELASTIC = TextNode.valueOf("elastic");

    private DeviceKinds() {}

    /** Looks up a kind by its name in reports. */
    public static Optional<DeviceKind> named(String name) {
        return ALL.stream().filter(kind -> kind.name().equals(name)).findFirst();
    }

    /** Returns the option names as a list in prose, for error messages. */
    public static String names() {
        String names = ALL.stream().map(kind -> kind.option().name()).collect(Collectors.joining(", "));
        int last = names.lastIndexOf(", ");
        return names.substring(0, last) + " and" + names.substring(last + 1);
    }

    /** Returns the settings in slot order, without disabled devices and devices that this version does not know. */
    public static Map<String, JsonNode> known(Map<String, JsonNode> settings) {
        Map<String, JsonNode> known = new LinkedHashMap<>();
        for (DeviceKind kind : ALL) {
            JsonNode own = settings == null ? null : settings.get(kind.key());
            if (own != null && !own.isNull() && !(own.isBoolean() && !own.asBoolean())) {
                known.put(kind.key(), own);
            }
        }
        return Collections.unmodifiableMap(known);
    }
}
