package dev.stardust.ops.compose;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.vm.spec.EditDistance;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Translates the networks, names and ports of a project's services. */
final class ServiceNetworks {
    private static final int MAX_NETWORK = 63;

    /** The ports for mappings without a host port. They lie below those that Linux gives to outgoing connections. */
    private static final int FIRST_FREE_PORT = 20_000;

    private static final int FREE_PORTS = 10_000;

    private final Translation translation;
    private final Project project;
    private final Findings findings;

    /** The further names that {@code links} gives to each service. */
    private final Map<String, List<Value>> linked = new HashMap<>();

    /** The variables and arguments of all services. */
    private final List<String> texts;

    private final Set<String> published = new HashSet<>();

    ServiceNetworks(Translation translation) {
        this.translation = translation;
        project = translation.project;
        findings = project.findings;
        project.services().values().stream()
                .flatMap(service -> service.get("links").children())
                .forEach(link -> {
                    String[] names = link.string().split(":", 2);
                    linked.computeIfAbsent(names[0], service -> new ArrayList<>())
                            .add(link.newScalar(names[names.length - 1]));
                });
        texts = project.services().values().stream()
                .flatMap(service -> Stream.of("environment", "command", "entrypoint", "extra_hosts")
                        .map(service::get))
                .flatMap(Value::children)
                .map(value -> value.text)
                .filter(Objects::nonNull)
                .toList();
    }

    void addTo(Value vm, String name) {
        Value service = project.services().get(name);
        String path = "services." + name;
        Value mode = service.get("network_mode");
        Map<String, Value> attachments =
                new LinkedHashMap<>(service.get("networks").map());
        Value ports = service.get("ports");
        service.get("expose").list(); // All ports of a service are open to the members of its networks.
        List<Value> names = new ArrayList<>(
                List.of(service.newScalar(name), service.get("container_name"), service.get("hostname")));
        names.addAll(linked.getOrDefault(name, List.of()));
        switch (mode.setting("default")) {
            case "default" -> {}
            case "bridge" ->
                findings.warn(
                        mode.at,
                        path + ".network_mode",
                        "has no effect: the service joins the project's default network");
            case "none" -> {
                warnUnpublished(ports, path, "the service has no network");
                return;
            }
            default -> {
                findings.refuse(
                        mode.at,
                        path + ".network_mode",
                        mode.string().matches("host|(service|container):.*")
                                ? "this cannot work in Stardust: every service has its own network stack. Remove the key, publish what others need with 'ports', and reach services by their names"
                                : "this cannot work in Stardust: there are no Docker networks or plugins. Name the network under 'networks' instead");
                return;
            }
        }
        if (attachments.isEmpty()) {
            attachments.put("default", service.newMap());
        }
        Value networks = service.get("networks").newList(List.of());
        boolean internal = true;
        for (Map.Entry<String, Value> each : attachments.entrySet()) {
            Value attachment = each.getValue();
            Value definition = definition(each.getKey(), attachment);
            networks.items.add(network(each.getKey(), definition, attachment));
            internal &= definition.get("internal").flag(false);
            names.addAll(attachment.get("aliases").list());
            requireUnreferenced(attachment.map().get("ipv4_address"), path + ".networks." + each.getKey());
            UnusedKeys.report(findings, "attachment", path + ".networks." + each.getKey(), attachment);
            UnusedKeys.report(findings, "network", "networks." + each.getKey(), definition);
        }
        vm.put("networks", networks).put("aliases", aliases(vm, names)).put("egress", internal ? "none" : null);
        if (internal) {
            warnUnpublished(ports, path, "all networks of the service are internal");
        } else if (!ports.map().isEmpty()) {
            vm.put(
                    "ports",
                    ports.newList(
                            ports.children().flatMap(port -> port(port, name)).toList()));
        }
    }

    private void warnUnpublished(Value ports, String path, String why) {
        if (!ports.map().isEmpty()) {
            findings.warn(ports.at, path + ".ports", "has no effect: " + why);
        }
    }

    private Value definition(String network, Value use) {
        Value all = project.root.get("networks");
        if (!all.map().containsKey(network) && !network.equals("default")) {
            throw use.error("the network " + network + " is not defined: add it under the top-level 'networks'"
                    + EditDistance.hint(network, all.map().keySet()));
        }
        return all.get(network);
    }

    private Value network(String key, Value definition, Value place) {
        Value driver = definition.get("driver");
        if (!driver.setting("bridge").matches("bridge|overlay")) {
            findings.refuse(
                    driver.at,
                    "networks." + key + ".driver",
                    "this cannot work in Stardust: remove it, and publish the ports that others need");
        }
        String own = Definitions.ownName(key, definition);
        Value network = place.newMap().put("type", "cluster");
        return own != null
                ? network.put("name", Names.of(own, List.of(), Names.NOT_OF_NAMES, MAX_NETWORK))
                        .put("prefix", false)
                : network.put(
                        "name",
                        Names.of(
                                        key,
                                        project.root.get("networks").map().keySet(),
                                        Names.NOT_OF_NAMES,
                                        MAX_NETWORK - translation.name.length() - 1)
                                .replaceFirst("^-|^stardust$", "n$0"));
    }

    /** A fixed address does no harm until a service is configured to connect to it. */
    private void requireUnreferenced(Value address, String path) {
        if (address == null || address.isEmpty()) {
            return;
        }
        Pattern mention = Pattern.compile("(?<![0-9.])" + Pattern.quote(address.string()) + "(?![0-9])");
        if (texts.stream().anyMatch(mention.asPredicate())) {
            address.used = true;
            findings.refuse(
                    address.at,
                    path + ".ipv4_address",
                    "this cannot work in Stardust: the cluster assigns addresses, but a service is configured with this one. Use the service's name there instead");
        }
    }

    /** The entry's own name resolves without an alias. */
    private static Value aliases(Value vm, List<Value> names) {
        Map<String, Value> aliases = new LinkedHashMap<>();
        names.stream()
                .filter(alias -> !alias.string("").isEmpty())
                .forEach(alias -> aliases.put(
                        alias.string().toLowerCase(Locale.ROOT),
                        alias.newScalar(alias.string().toLowerCase(Locale.ROOT))));
        aliases.remove(vm.get("name").text);
        return aliases.isEmpty() ? null : vm.newList(List.copyOf(aliases.values()));
    }

    private Stream<Value> port(Value port, String service) {
        String path = "services." + service + ".ports";
        int target = port.get("target").number(0);
        String protocol = port.get("protocol").setting("tcp").toLowerCase(Locale.ROOT);
        String address = port.get("host_ip").setting("0.0.0.0");
        String wanted = port.get("published").string("").replaceFirst("^0$", "");
        String mode = port.get("mode").string("ingress").equals("host") ? ",mode=host" : "";
        UnusedKeys.report(findings, "port", path, port);
        if (!protocol.matches("tcp|udp")) {
            findings.warn(port.at, path, "port " + target + " is not published: only TCP and UDP ports can be");
            return Stream.empty();
        }
        if (address.contains(":")) {
            findings.warn(
                    port.at,
                    path,
                    "port " + target + " is not published at " + address + ": ports are published only on IPv4");
            return Stream.empty();
        }
        String host = wanted.isEmpty() ? freePort(service + "/" + target) : wanted.split("-", 2)[0];
        if (!host.equals(wanted)) {
            findings.warn(
                    port.at,
                    path,
                    "port " + target + " is published as " + host + " on every host. To choose another, write 'PORT:"
                            + target + "'");
        }
        return Stream.of(port.newScalar((address.equals("0.0.0.0") ? "" : address + ":") + host + ":" + target
                + (protocol.equals("tcp") ? "" : "/" + protocol) + mode));
    }

    /** The same in every deploy, so that the service is not restarted for it. */
    private String freePort(String key) {
        int port = Integer.parseInt(Sha256.of(translation.name + "/" + key).substring(0, 6), 16) % FREE_PORTS;
        while (!published.add(Integer.toString(FIRST_FREE_PORT + port))) {
            port++;
        }
        return Integer.toString(FIRST_FREE_PORT + port);
    }
}
