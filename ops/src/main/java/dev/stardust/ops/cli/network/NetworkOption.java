package dev.stardust.ops.cli.network;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.vm.spec.network.PublishedPort;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses a {@code --net} value: {@code nat}, {@code nat:PORTS}, {@code cluster:NAME} or {@code bridge:NAME}, optionally followed by {@code
 * ,limit=100Mbit}.
 */
public final class NetworkOption {
    private static final Pattern FORM = Pattern.compile(
            "(?:nat(?::(?<port>[^,]+))?|bridge:(?<bridge>[^,]+)|cluster:(?<cluster>[^,]+))(?:,limit=(?<limit>.+))?");

    private NetworkOption() {}

    /** Returns an entry of {@code networks} in a deployment file. The node validates the values. */
    public static Map<String, Object> parse(String text) {
        Matcher form = FORM.matcher(text);
        String refusal =
                "--net must be nat, nat:8080:80, cluster:NAME or bridge:NAME, optionally followed by ,limit=100Mbit, not '"
                        + text + "'";
        if (!form.matches()) {
            throw new CliException(CliException.USAGE, refusal);
        }
        Map<String, Object> network = new LinkedHashMap<>();
        network.put(
                "type", form.group("cluster") != null ? "cluster" : form.group("bridge") != null ? "bridged" : "nat");
        if (form.group("cluster") != null) {
            network.put("name", form.group("cluster"));
        }
        if (form.group("port") != null) {
            network.put("ports", List.of(port(refusal, form.group("port"))));
        }
        if (form.group("bridge") != null) {
            network.put("bridge", form.group("bridge"));
        }
        if (form.group("limit") != null) {
            network.put("limit", form.group("limit"));
        }
        return network;
    }

    /**
     * Validates a port mapping and returns it as an entry of {@code ports} in a deployment file.
     *
     * @param refusal the prefix of the error message
     */
    static String port(String refusal, String text) {
        try {
            PublishedPort.parse(text);
        } catch (IllegalArgumentException e) {
            throw new CliException(CliException.USAGE, refusal + ": " + e.getMessage());
        }
        return text.strip().replaceFirst("(?i)/tcp$", "");
    }
}
