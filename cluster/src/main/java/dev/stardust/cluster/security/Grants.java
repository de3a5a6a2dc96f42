package dev.stardust.cluster.security;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.BitSet;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The resources of the hosts that an operator's token may use.
 *
 * @param directories absolute paths. A path does not include those below it, where a guest could place a symbolic link
 * @param ports host ports, each as {@code PORT} or {@code FIRST-LAST}
 * @param registries image registries, each as {@code HOST} or {@code HOST:PORT}
 * @param domains the host names for HTTP routes. A domain includes all names below it
 */
public record Grants(
        List<String> directories,
        List<String> bridges,
        List<String> ports,
        List<String> registries,
        boolean containers,
        boolean nat,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> domains) {
    public static final Grants NONE = new Grants(null, null, null, null, false, false, null);

    private static final int MAX_EACH = 32;

    public Grants {
        directories = copy(directories);
        bridges = copy(bridges);
        ports = copy(ports);
        registries = copy(registries);
        domains = copy(domains);
    }

    private static List<String> copy(List<String> list) {
        return list == null ? List.of() : list.stream().map(String::valueOf).toList();
    }

    /** Fails with USAGE if a grant is malformed. */
    public void validate() {
        require(
                directories,
                text -> text.matches("/[^\\p{Cntrl}]{0,255}") && !(text + "/").matches(".*/\\.{0,2}/.*"),
                "an absolute path without '.', '..' or a slash at its end");
        require(bridges, text -> text.matches("[a-zA-Z][a-zA-Z0-9_-]{0,14}"), "the name of a bridge");
        require(
                ports,
                text -> text.matches("[1-9][0-9]{0,4}(-[1-9][0-9]{0,4})?")
                        && first(text) <= last(text)
                        && last(text) <= 65_535,
                "a port or a range like 8000-8099");
        require(
                registries,
                text -> text.matches("[a-z0-9.-]{1,200}(:[0-9]{1,5})?"),
                "a registry like docker.io or registry.example.org:5000");
        require(
                domains,
                text -> text.matches("(?=.{1,253}$)([a-z0-9][a-z0-9-]*\\.)*[a-z][a-z0-9-]*"),
                "a domain in lower case like example.org, which includes all names below it");
    }

    private static void require(List<String> values, Predicate<String> isValid, String rule) {
        if (values.size() > MAX_EACH) {
            throw new ClusterException(ErrorCode.USAGE, "a token can have at most " + MAX_EACH + " grants of one kind");
        }
        values.stream().filter(isValid.negate()).findFirst().ifPresent(wrong -> {
            throw new ClusterException(
                    ErrorCode.USAGE, "cannot grant '" + wrong.replaceAll("\\p{Cntrl}", "?") + "': expected " + rule);
        });
    }

    public boolean allowsPort(int port) {
        return ports.stream().anyMatch(range -> first(range) <= port && port <= last(range));
    }

    /** Returns each granted port once. */
    public IntStream allPorts() {
        BitSet all = new BitSet();
        ports.forEach(range -> all.set(first(range), last(range) + 1));
        return all.stream();
    }

    public boolean allowsHost(String host) {
        return domains.stream().anyMatch(domain -> host.equals(domain) || host.endsWith("." + domain));
    }

    private static int first(String range) {
        return Integer.parseInt(range.replaceFirst("-.*", ""));
    }

    private static int last(String range) {
        return Integer.parseInt(range.replaceFirst(".*-", ""));
    }

    /** Returns the grants as the options of {@code token create}. */
    public String options() {
        return Stream.of(
                        directories.stream().map("--allow-dir "::concat),
                        bridges.stream().map("--allow-bridge "::concat),
                        ports.stream().map("--allow-ports "::concat),
                        registries.stream().map("--allow-registry "::concat),
                        domains.stream().map("--allow-domain "::concat),
                        Stream.ofNullable(containers ? "--allow-containers" : null),
                        Stream.ofNullable(nat ? "--allow-nat" : null))
                .flatMap(each -> each)
                .collect(Collectors.joining(" "));
    }
}
