package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.network.PortForward;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The options of a deploy that replace values of its file.
 *
 * @param name the deployment's name, or null for the name in the file
 * @param ports the host ports to publish instead, by the host port in the file
 * @param network the cluster network for the interfaces and ports that would use NAT by default, or null
 * @param cloned the changes for a clone or a restored copy; null for any other deployment
 */
public record DeployOverrides(
        String name,
        Map<Integer, Integer> ports,
        @JsonInclude(JsonInclude.Include.NON_NULL) String network,
        @JsonInclude(JsonInclude.Include.NON_NULL) CloneSettings cloned) {
    public static final DeployOverrides NONE = new DeployOverrides(null, null);

    private static final Pattern MAPPING = Pattern.compile("([1-9][0-9]{0,4})=([1-9][0-9]{0,4})");

    public DeployOverrides {
        ports = ports == null ? Map.of() : Collections.unmodifiableMap(new TreeMap<>(ports));
    }

    /** Creates the overrides of a deployment that is no clone. */
    public DeployOverrides(String name, Map<Integer, Integer> ports, String network) {
        this(name, ports, network, null);
    }

    /** Creates overrides that leave NAT as the default. */
    public DeployOverrides(String name, Map<Integer, Integer> ports) {
        this(name, ports, null);
    }

    public DeployOverrides withNetwork(String other) {
        return new DeployOverrides(name, ports, other, cloned);
    }

    /**
     * Parses the options of a deploy.
     *
     * @param ports mappings of the form {@code FILE_PORT=PORT}
     * @throws ClusterException USAGE if a mapping is invalid, or maps a port twice
     */
    public static DeployOverrides parse(String name, List<String> ports) {
        Map<Integer, Integer> parsed = new TreeMap<>();
        for (String text : ports) {
            Matcher form = MAPPING.matcher(text);
            if (!form.matches()
                    || Math.max(Integer.parseInt(form.group(1)), Integer.parseInt(form.group(2))) > PortForward.MAX) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "invalid --port '" + text.replaceAll("\\p{Cntrl}", "?")
                                + "': expected the host port in the file and its replacement, from 1 to "
                                + PortForward.MAX + ", like 8080=8081");
            }
            if (parsed.put(Integer.valueOf(form.group(1)), Integer.valueOf(form.group(2))) != null) {
                throw new ClusterException(
                        ErrorCode.USAGE, "--port maps port " + form.group(1) + " twice: remove one of the options");
            }
        }
        return new DeployOverrides(name, parsed);
    }

    /** Returns the options as {@code deploy} takes them. */
    public String options() {
        return Stream.of(
                        Stream.ofNullable(name).map("--name "::concat),
                        ports.entrySet().stream().map(port -> "--port " + port.getKey() + "=" + port.getValue()),
                        Stream.ofNullable(cloned == null || cloned.confines() ? null : "--unconfined"))
                .flatMap(options -> options)
                .collect(Collectors.joining(" "));
    }
}
