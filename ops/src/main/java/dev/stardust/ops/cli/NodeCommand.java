package dev.stardust.ops.cli;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.ops.launch.Lifeline;
import dev.stardust.ops.launch.NodeProcess;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Nodes.Host;
import dev.stardust.ops.resource.Nodes.Self;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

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
            HostCommands.Leave.class,
            HostCommands.Remove.class,
            MaintenanceCommands.Label.class
        })
final class NodeCommand {
    @Command(
            name = "start",
            mixinStandardHelpOptions = true,
            description = {
                "Run a node in the foreground.",
                "The node runs until it receives SIGTERM. Its VMs keep running after it exits."
            },
            footer = {"stardust node start", "stardust node start --name node-2 --bind 10.0.0.2"})
    static final class Start implements Callable<Integer> {
        @Option(
                names = "--data",
                paramLabel = "DIR",
                description = "Set the data directory (default: $STARDUST_DATA, else /var/lib/stardust for root and"
                        + " ~/.local/share/stardust for other users).")
        private Path data;

        @Option(
                names = "--name",
                paramLabel = "NAME",
                description = "Set the host's name in the cluster (default: the machine's host name).")
        private String name;

        @Option(names = "--bind", paramLabel = "ADDRESS", description = "Listen on this address (default: 127.0.0.1).")
        private String bind;

        @Option(
                names = "--port-base",
                paramLabel = "PORT",
                description = "Use four consecutive ports starting at PORT. The first is the API port (default: 7700).")
        private Integer portBase;

        @Option(
                names = "--memory-mib",
                paramLabel = "MIB",
                description = "Offer this much memory to VMs, in MiB (default: 3/4 of the host's memory).")
        private Integer memoryMib;

        @Option(
                names = "--token-file",
                paramLabel = "FILE",
                description = "Read the API token from this file (default: 'token' in the data directory).")
        private Path tokenFile;

        @Option(
                names = "--confine",
                paramLabel = "on|off",
                description =
                        "Sandbox the worker processes that run VMs. Turn this off only for debugging (default: on).")
        private String confine;

        @Option(
                names = "--fast-boot",
                paramLabel = "on|off",
                description = "Start VMs from a cached boot, the saved state of an identical VM that has already booted"
                        + " (default: on).")
        private String fastBoot;

        @Option(
                names = "--lazy-from-mib",
                paramLabel = "N|off",
                description = "Load saved memory and bundles of at least N MiB lazily, so that the VM starts before all"
                        + " its data is on this host (default: 256).")
        private String lazyFromMib;

        @Option(
                names = "--copy-mibs",
                paramLabel = "N",
                description = "Limit background copying of missing chunk replicas to other hosts to N MiB per second. 0"
                        + " turns the copying off (default: 64).")
        private Integer copyMibs;

        @Option(
                names = "--trusted-only",
                paramLabel = "on|off",
                description = "Accept only bundles that are signed by a key in the trusted-signers file of the data"
                        + " directory (default: off).")
        private String trustedOnly;

        @Option(
                names = "--nat",
                paramLabel = "auto|bridge|passt",
                description = "Choose how guest NAT works: bridge uses a Linux bridge and nftables, passt needs no"
                        + " privileges (default: auto, which chooses by the node's privileges).")
        private String nat;

        @Option(
                names = "--downtime-limit-ms",
                paramLabel = "MS",
                description = "Cancel a migration from this host if it would pause the guest for more than this many"
                        + " milliseconds (default: 1000).")
        private Integer downtimeLimitMs;

        @Option(
                names = "--shared-memory-mib",
                paramLabel = "MIB",
                description = "Use up to this much memory, in MiB, to cache decompressed disk data that several VMs"
                        + " share. 0 turns the cache off (default: 1/8 of the host's memory).")
        private Integer sharedMemoryMib;

        @Option(
                names = "--hypervisor",
                paramLabel = "auto|kvm|qemu",
                description = "Choose the hypervisor: kvm is Stardust's own VMM, and with qemu /dev/kvm is never opened"
                        + " (default: auto, which offers QEMU, and also kvm if a test guest runs on it).")
        private String hypervisor;

        @Option(
                names = "--accel",
                paramLabel = "auto|tcg|kvm|hvf|whpx",
                description = "Choose QEMU's accelerator (default: auto, which is kvm if it can run Linux on this host,"
                        + " else tcg).")
        private String accel;

        @Option(
                names = "--registry",
                paramLabel = "[http://]HOST[:PORT]",
                description =
                        "Pull from this image registry when an image name has no registry host. 'stardust run' then"
                                + " pulls missing images automatically (default: docker.io, without automatic pulls).")
        private String registry;

        @Option(
                names = "--registry-mirror",
                paramLabel = "[REGISTRY=][http://]HOST[:PORT]",
                description = "Try this mirror before REGISTRY (default for REGISTRY: docker.io). Separate several"
                        + " mirrors with commas.")
        private String registryMirror;

        @Option(
                names = "--zstd-level",
                paramLabel = "N",
                description = "Set the zstd compression level for chunks, from 1 (fastest) to 19 (smallest) (default: "
                        + ChunkCodec.DEFAULT_LEVEL + ").")
        private Integer zstdLevel;

        @Option(
                names = "--mtu",
                paramLabel = "BYTES",
                description = "Set the MTU of the network between nodes, in bytes (default: 1500, or the MTU of this"
                        + " host's interface if that is lower).")
        private Integer mtu;

        @Option(
                names = "--insecure",
                description =
                        "Allow creating or joining a cluster without TLS even though --bind is not a loopback address.")
        private boolean insecure;

        @Override
        public Integer call() throws IOException, InterruptedException {
            List<String> args = new ArrayList<>();
            add(args, "--data", data != null ? data : DataFolder.defaultPath());
            add(args, "--name", name);
            add(args, "--bind", bind);
            add(args, "--port-base", portBase);
            add(args, "--memory-mib", memoryMib);
            add(args, "--token-file", tokenFile);
            add(args, "--confine", confine);
            add(args, "--nat", nat);
            add(args, "--downtime-limit-ms", downtimeLimitMs);
            add(args, "--shared-memory-mib", sharedMemoryMib);
            add(args, "--hypervisor", hypervisor);
            add(args, "--accel", accel);
            add(args, "--registry", registry);
            add(args, "--registry-mirror", registryMirror);
            add(args, "--zstd-level", zstdLevel);
            add(args, "--mtu", mtu);
            add(args, "--fast-boot", fastBoot);
            add(args, "--lazy-from-mib", lazyFromMib);
            add(args, "--copy-mibs", copyMibs);
            add(args, "--trusted-only", trustedOnly);
            if (insecure) {
                args.add("--insecure");
            }
            return Lifeline.run(NodeProcess.builder(args));
        }

        private static void add(List<String> args, String flag, Object value) {
            if (value != null) {
                args.add(flag);
                args.add(value.toString());
            }
        }
    }

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "List the hosts in the cluster.",
            footer = "stardust node ls")
    static final class Ls extends ResultCommand<Host[]> {
        @Override
        Host[] fetch(ApiClient client) {
            return client.ask(Nodes.HOSTS, null);
        }

        @Override
        void show(PrintWriter out, Host[] hosts) {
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
                        h.hypervisors(),
                        h.reason());
            }
            table.print(out);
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
        Inspected fetch(ApiClient client) {
            Self node = client.ask(Nodes.SELF, null);
            return new Inspected(node, node.state().equals("member") ? client.ask(Nodes.MEMORY, null) : null);
        }

        @Override
        void show(PrintWriter out, Inspected answer) {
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
            Nodes.Memory memory = answer.memory();
            if (memory != null) {
                out.printf(
                        "%-12s guests %s, QEMU %s, workers %s, node %s%n",
                        "memory",
                        Units.bytes(memory.guestBytes()),
                        Units.bytes(memory.hypervisorBytes()),
                        Units.bytes(memory.workerBytes()),
                        Units.bytes(memory.nodeBytes()));
            }
        }

        private static String because(String why) {
            return why.isEmpty() ? "" : " (" + why + ")";
        }
    }

    /** A node's description and memory use, printed as one JSON object. */
    record Inspected(@JsonUnwrapped Self node, Nodes.Memory memory) {}
}
