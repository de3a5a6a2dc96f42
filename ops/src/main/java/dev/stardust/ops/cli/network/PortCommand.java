package dev.stardust.ops.cli.network;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Vms.Port;
import java.io.PrintWriter;
import java.util.Arrays;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(
        name = "port",
        mixinStandardHelpOptions = true,
        description = "List the published ports of a VM.",
        footer = {"stardust port web", "stardust port web 80"})
public final class PortCommand extends ResultCommand<Port[]> {
    @Parameters(index = "0", paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Parameters(
            index = "1",
            arity = "0..1",
            paramLabel = "PORT[/udp]",
            description = "Guest port to look up (default: all published ports).")
    private String wanted;

    @Override
    protected Port[] fetch(ApiClient client) {
        Port[] all = ApiClient.read(client.tree(Vms.GET, null, "", vm).withArray("ports"), Port[].class);
        if (wanted == null) {
            return all;
        }
        String whole = wanted.contains("/") ? wanted : wanted + "/tcp";
        Port[] one =
                Arrays.stream(all).filter(port -> inGuest(port).equals(whole)).toArray(Port[]::new);
        if (one.length == 0) {
            throw new CliException(CliException.NOT_FOUND, "port " + whole + " of " + vm + " is not published");
        }
        return one;
    }

    private static String inGuest(Port port) {
        return port.guestPort() + "/" + port.protocol();
    }

    @Override
    protected void show(PrintWriter out, Port[] ports) {
        for (Port port : ports) {
            String there = (port.address() == null ? "" : port.address() + ":") + port.hostPort();
            String scope =
                    port.mode() == null ? "" : port.mode().equals("host") ? " (on the VM's host)" : " (on every host)";
            out.println(wanted == null ? inGuest(port) + " -> " + there + scope : there);
        }
    }
}
