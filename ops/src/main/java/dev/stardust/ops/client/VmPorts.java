package dev.stardust.ops.client;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.client.StardustException.Code;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.util.List;

/** Finds the address at which this machine reaches a published port of one VM, and waits for the guest's server. */
final class VmPorts {
    private static final String AGENT = "/proc/self/exe";
    private static final int CONNECT_TIMEOUT_MS = 2_000;

    private final NodeApi api;
    private final String vmPath;
    private final Deadline deadline;

    VmPorts(NodeApi api, String vmPath, Deadline deadline) {
        this.api = api;
        this.vmPath = vmPath;
        this.deadline = deadline;
    }

    List<PublishedPort> all() {
        return portsOf(details());
    }

    private JsonNode details() {
        return api.send("GET", vmPath, null, deadline);
    }

    private static List<PublishedPort> portsOf(JsonNode vm) {
        return List.of(NodeApi.read(vm.withArray("ports"), PublishedPort[].class));
    }

    InetSocketAddress address(int guestPort, String protocol) {
        JsonNode vm = details();
        String name = vm.path("name").asText();
        String host = vm.path("host").asText();
        String wanted = guestPort + (protocol.equals("tcp") ? "" : "/" + protocol);
        List<PublishedPort> ports = portsOf(vm).stream()
                .filter(port -> port.guestPort() == guestPort && port.protocol().equals(protocol))
                .toList();
        if (ports.isEmpty()) {
            throw new StardustException(
                    Code.NOT_FOUND,
                    "VM " + name + " does not publish port " + wanted + ": create it with publish(\"" + wanted + "\")");
        }
        HostLocations hosts = HostLocations.read(api, deadline);
        for (PublishedPort port : ports) {
            if (port.address() == null) {
                throw new StardustException(
                        Code.CONFLICT,
                        "VM " + name + " is not running, so port " + wanted + " has no address: start the VM");
            }
            InetAddress reachable = hosts.reach(host, port);
            if (reachable != null) {
                return new InetSocketAddress(reachable, port.hostPort());
            }
        }
        throw new StardustException(
                Code.REFUSED,
                "cannot reach port " + wanted + " of VM " + name + ": it listens only on the loopback address of host "
                        + host
                        + ", and this program runs on another machine. Run the program on that host, choose its own host with host(localHost()),"
                        + " or open the port to the network with publish(\"0.0.0.0::" + wanted + "\")");
    }

    /** A relay on the host accepts connections before the guest's server listens, so this asks the guest first. */
    InetSocketAddress await(int guestPort) {
        var unused = address(guestPort, "tcp"); // Fails at once if waiting cannot help.
        while (!listens(guestPort)) {
            deadline.pause();
        }
        // A cluster network forwards a port only once the VM is in service.
        while (true) {
            InetSocketAddress address = address(guestPort, "tcp");
            try (Socket probe = new Socket(Proxy.NO_PROXY)) {
                probe.connect(address, Math.min(CONNECT_TIMEOUT_MS, deadline.remainingMs()));
                return address;
            } catch (IOException e) {
                NodeApi.read(details(), Vm.class).requireNotStopped();
                deadline.pause();
            }
        }
    }

    private boolean listens(int guestPort) {
        JsonNode details = details();
        Vm vm = NodeApi.read(details, Vm.class).requireNotStopped();
        // The check wakes a sleeping VM.
        if (!vm.ready() && !details.path("state").asText().equals("sleeping")) {
            return false;
        }
        ExecResult check;
        try {
            check = new ExecSession(api, vmPath, deadline)
                    .run(List.of(AGENT, "--listens", Integer.toString(guestPort)), new byte[0]);
        } catch (StardustException e) {
            // The guest may have exited or restarted during the check.
            if ((e.code() == Code.REFUSED || e.code() == Code.CONFLICT)
                    && !NodeApi.read(details(), Vm.class).requireNotStopped().ready()) {
                return false;
            }
            throw e;
        }
        if (!check.stderr().isEmpty()) {
            throw new StardustException(
                    Code.REFUSED,
                    "cannot check port " + guestPort + " in VM " + vm.name()
                            + ": its guest agent is older than this client. Restart the VM, or use awaitLog");
        }
        return check.exitCode() == 0;
    }
}
