package dev.stardust.ops.cli.node;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.cluster.MaintenanceCommands;
import dev.stardust.ops.cli.move.DrainCommand;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Nodes.Host;
import dev.stardust.ops.resource.Nodes.Self;
import dev.stardust.ops.setup.NodeConfig;
import dev.stardust.ops.setup.launch.Lifeline;
import dev.stardust.ops.setup.launch.NodeProcess;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

@Command(
        name = "node",
        mixinStandardHelpOptions = true,
        description = {"Start a node, and list, drain or remove hosts.", "A node is the Stardust process on a host."},
        footer = {"stardust node start", "stardust node ls"},
        subcommands = {
            NodeCommand.Start.class,
            NodeCommand.Ls.class,
            NodeCommand.Inspect.class,
            DrainCommand.class,
            HostCommands.Ready.class,
            NodeShutdownCommand.class,
            HostCommands.Leave.class,
            HostCommands.Remove.class,
            MaintenanceCommands.Label.class
        })
public final class NodeCommand {
    @Command(
            name = "start",
            mixinStandardHelpOptions = true,
            description = {
                "Run a node in the foreground.",
                "The node runs until it receives SIGTERM. Its VMs keep running after it exits. 'stardust up' runs a node in the background."
            },
            footer = {"stardust node start", "stardust node start --name node-2 --bind 10.0.0.2"})
    static final class Start implements Callable<Integer> {
        @Mixin
        private DataOption data;

        @Mixin
        private NodeSettingOptions settings;

        @Override
        public Integer call() throws IOException, InterruptedException {
            List<String> args = new ArrayList<>(List.of("--data", data.path().toString()));
            args.addAll(NodeConfig.arguments(settings.given()));
            return Lifeline.run(NodeProcess.builder(args));
        }
    }

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "List the hosts in the cluster.",
            footer = "stardust node ls")
    static final class Ls extends ResultCommand<Host[]> {
        @Override
        protected Host[] fetch(ApiClient client) {
            return client.ask(Nodes.HOSTS, null);
        }

        @Override
        protected void show(PrintWriter out, Host[] hosts) {
            TextTable table =
                    new TextTable("NAME", "STATE", "ADDRESS", "ROLE", "VMS", "MEMORY", "FREE", "GUESTS ON", "REASON");
            for (Host h : hosts) {
                table.row(
                        h.name(),
                        h.state(),
                        h.address(),
                        h.role(),
                        h.vms(),
                        h.memoryMib() + " MiB",
                        h.freeMib() + " MiB",
                        h.hypervisors() + (emulatesLinux(h) ? " (Linux is emulated)" : ""),
                        h.reason());
            }
            table.print(out);
        }

        private static boolean emulatesLinux(Host host) {
            return Boolean.FALSE.equals(host.accelerated())
                    && host.hypervisors().contains("qemu");
        }
    }

    @Command(
            name = "inspect",
            mixinStandardHelpOptions = true,
            description = {
                "Show a node's status, hypervisors and memory use.",
                "Describes the node you connect to (see --node), including why a hypervisor is not usable."
            },
            footer = "stardust node inspect --node 10.0.0.2:7700")
    static final class Inspect extends ResultCommand<Inspected> {
        @Override
        protected Inspected fetch(ApiClient client) {
            Self node = client.ask(Nodes.SELF, null);
            return new Inspected(node, node.state().equals("member") ? client.ask(Nodes.MEMORY, null) : null);
        }

        @Override
        protected void show(PrintWriter out, Inspected answer) {
            Self node = answer.node();
            out.printf("%-12s %s%n", "name", node.name());
            out.printf("%-12s %s%n", "id", node.id());
            out.printf("%-12s %s%n", "state", node.state());
            out.printf("%-12s %s%n", "cluster", node.cluster());
            out.printf("%-12s %s%n", "address", node.address());
            out.printf("%-12s %d%n", "pid", node.pid());
            if (node.hypervisors() == null) {
                return;
            }
            Nodes.Kvm kvm = node.hypervisors().kvm();
            Nodes.Qemu qemu = node.hypervisors().qemu();
            String onKvm = !kvm.usable() ? "not usable" : kvm.linux() ? "usable" : "usable, but not for Linux";
            out.printf("%-12s %s%s%n", "kvm", onKvm, because(kvm.why()));
            out.printf(
                    "%-12s %s, accelerator %s%s%n",
                    "qemu", qemu.usable() ? "usable" : "not usable", qemu.accelerator(), because(qemu.why()));
            out.printf("%-12s on %s%n", "Linux runs", node.hypervisors().linux());
            Nodes.SelfTest test = node.hypervisors().selfTest();
            if (test != null) {
                out.printf("%-12s %s%s%n", "self-test", test.state(), because(test.detail()));
            }
            Nodes.Memory memory = answer.memory();
            if (memory != null) {
                out.printf(
                        "%-12s guests %s, QEMU %s, workers %s, node %s%n",
                        "memory",
                        Sizes.format(memory.guestBytes()),
                        Sizes.format(memory.hypervisorBytes()),
                        Sizes.format(memory.workerBytes()),
                        Sizes.format(memory.nodeBytes()));
            }
        }

        private static String because(String why) {
            return why.isEmpty() ? "" : " (" + why + ")";
        }
    }

    /** A node's description and memory use, printed as one JSON object. */
    record Inspected(@JsonUnwrapped Self node, Nodes.Memory memory) {}
}
