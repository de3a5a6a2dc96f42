package dev.stardust.ops.cli.network;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Networks;
import dev.stardust.ops.resource.Networks.Network;
import dev.stardust.ops.resource.Vms.Port;
import java.io.PrintWriter;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(
        name = "network",
        mixinStandardHelpOptions = true,
        description = {
            "Manage the private networks that connect VMs across hosts.",
            "A network is created by the first 'run --net cluster:NAME' or deployment file that names it."
        },
        footer = "stardust network ls",
        subcommands = {NetworkCommand.Ls.class, NetworkCommand.Inspect.class, NetworkCommand.Remove.class})
public final class NetworkCommand {

    private static String ports(Stream<Port> ports) {
        return ports.map(port -> (port.address().equals("0.0.0.0") ? "" : port.address() + ":")
                        + port.hostPort() + ":" + port.guestPort()
                        + (port.protocol().equals("tcp") ? "" : "/" + port.protocol())
                        + (port.mode().equals("host") ? ",mode=host" : ""))
                .distinct()
                .collect(Collectors.joining(" "));
    }

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "List cluster networks.",
            footer = "stardust network ls")
    static final class Ls extends ResultCommand<Network[]> {
        @Override
        protected Network[] fetch(ApiClient client) {
            return client.ask(Networks.LIST, null);
        }

        @Override
        protected void show(PrintWriter out, Network[] networks) {
            TextTable table = new TextTable("NAME", "MEMBERS", "IN SERVICE", "PORTS");
            for (Network network : networks) {
                List<Networks.Member> members = network.members();
                table.row(
                        network.name(),
                        members.size(),
                        members.stream()
                                .filter(member -> member.service().equals("in"))
                                .count(),
                        ports(members.stream().flatMap(member -> member.ports().stream())));
            }
            table.print(out);
        }
    }

    @Command(
            name = "inspect",
            mixinStandardHelpOptions = true,
            description = "Show a network's members, addresses and ports, and the state of each host.",
            footer = "stardust network inspect shop")
    static final class Inspect extends ResultCommand<Network> {
        @Parameters(paramLabel = "NETWORK", description = "Name of the network.")
        private String name;

        @Override
        protected Network fetch(ApiClient client) {
            return client.ask(Networks.GET, null, name);
        }

        @Override
        protected void show(PrintWriter out, Network network) {
            out.printf(
                    "network %s in %s, created %s%n%n",
                    network.name(), network.subnet(), Units.time(network.created()));
            TextTable members = new TextTable("VM", "ADDRESS", "HOST", "SERVICE", "NAMES", "PORTS");
            for (Networks.Member member : network.members()) {
                members.row(
                        member.vm(),
                        member.address(),
                        member.host(),
                        member.service(),
                        String.join(" ", member.names()),
                        ports(member.ports().stream()));
            }
            members.print(out);
            out.println();
            TextTable hosts = new TextTable("HOST", "STATE", "TUNNEL", "ENCRYPTED", "BUSY PORTS", "PROBLEM");
            for (Networks.Host host : network.hosts()) {
                hosts.row(
                        host.name(),
                        host.state(),
                        host.tunnel(),
                        host.encrypted() == null ? null : host.encrypted() ? "yes" : "no",
                        String.join(" ", host.busyPorts()),
                        host.problem());
            }
            hosts.print(out);
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = "Remove networks that have no members.",
            footer = "stardust network rm shop")
    static final class Remove extends ResultCommand<Named[]> {
        @Parameters(arity = "1..*", paramLabel = "NETWORK", description = "Networks to remove.")
        private List<String> names;

        @Override
        protected Named[] fetch(ApiClient client) {
            return loop.collect(names, name -> client.ask(Networks.REMOVE, null, name))
                    .toArray(Named[]::new);
        }

        @Override
        protected void show(PrintWriter out, Named[] removed) {
            Stream.of(removed).map(Named::name).forEach(out::println);
        }
    }
}
