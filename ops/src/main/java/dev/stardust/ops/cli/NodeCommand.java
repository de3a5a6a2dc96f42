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
        description = "Starts a node; lists hosts and takes them out.",
        subcommands = {
            NodeCommand.Start.class,
            NodeCommand.Ls.class,
            NodeCommand.Inspect.class,
            DrainCommand.class,
            HostCommands.Ready.class,
            HostCommands.Leave.class,
            HostCommands.Remove.class,
            UpkeepCommands.Label.class
        })
final class NodeCommand {
    @Command(
            name = "start",
            mixinStandardHelpOptions = true,
            description = "Runs a node in the foreground until it is told to end (SIGTERM). Its VMs live on.")
    static final class Start implements Callable<Integer> {
        @Option(names = "--data", paramLabel = "FOLDER", description = "data folder (default: $STARDUST_DATA)")
        private Path data;

        @Option(names = "--name", paramLabel = "NAME", description = "the host's name (default: the machine's)")
        private String name;

        @Option(names = "--bind", paramLabel = "ADDRESS", description = "address to listen on (default 127.0.0.1)")
        private String bind;

        @Option(names = "--port-base", paramLabel = "PORT", description = "first of four ports (default 7700)")
        private Integer portBase;

        @Option(
                names = "--memory-mib",
                paramLabel = "MIB",
                description = "memory for VMs (default: 3/4 of the machine's)")
        private Integer memoryMib;

        @Option(
                names = "--token-file",
                paramLabel = "FILE",
                description = "file with the API token (default: DATA/token)")
        private Path tokenFile;

        @Option(
                names = "--confine",
                paramLabel = "on|off",
                description = "whether VM workers may do only what they need (default on; off is for debugging)")
        private String confine;

        @Option(
                names = "--fast-boot",
                paramLabel = "on|off",
                description = "whether VMs go on from where others like them booted to (default on)")
        private String fastBoot;

        @Option(
                names = "--lazy-from-mib",
                paramLabel = "N|off",
                description = "from what size on VMs start before their saved memory or file is all here (default 256)")
        private String lazyFromMib;

        @Option(
                names = "--copy-mibs",
                paramLabel = "N",
                description = "MiB a second of chunks for hosts that lack their copies (default 64; 0 for none)")
        private Integer copyMibs;

        @Option(
                names = "--trusted-only",
                paramLabel = "on|off",
                description =
                        "whether VMs start only from files that somebody signed who is in trusted-signers (default off)")
        private String trustedOnly;

        @Option(
                names = "--nat",
                paramLabel = "auto|bridge|passt",
                description = "by what guests are behind NAT: a bridge and nftables, or passt, which needs no rights"
                        + " (default auto: what the node may do)")
        private String nat;

        @Option(
                names = "--downtime-limit-ms",
                paramLabel = "MS",
                description = "how long a guest may stand still when it moves away; a migration that would take longer"
                        + " is called off (default 1000)")
        private Integer downtimeLimitMs;

        @Option(
                names = "--shared-memory-mib",
                paramLabel = "MIB",
                description = "how much memory disks that several VMs read may take, decompressed once for all; 0 for"
                        + " none (default: 1/8 of the machine's)")
        private Integer sharedMemoryMib;

        @Option(
                names = "--hypervisor",
                paramLabel = "auto|kvm|qemu",
                description = "what may run guests (default auto: KVM where a guest of the node's own proves it, and"
                        + " QEMU); with qemu nothing opens /dev/kvm")
        private String hypervisor;

        @Option(
                names = "--accel",
                paramLabel = "auto|tcg|kvm|hvf|whpx",
                description = "what QEMU runs guests' code on (default auto: KVM where that runs Linux, else tcg)")
        private String accel;

        @Option(
                names = "--registry",
                paramLabel = "[http://]HOST[:PORT]",
                description = "where images come from whose names say no registry; 'run' pulls them from there, too")
        private String registry;

        @Option(
                names = "--registry-mirror",
                paramLabel = "[REGISTRY=][http://]HOST[:PORT]",
                description = "who is asked before a registry (default: before docker.io); several with commas")
        private String registryMirror;

        @Option(
                names = "--zstd-level",
                paramLabel = "N",
                description = "how much chunks are compressed, from 1 (fast) to 19 (small) (default "
                        + ChunkCodec.DEFAULT_LEVEL + ")")
        private Integer zstdLevel;

        @Option(
                names = "--mtu",
                paramLabel = "BYTES",
                description = "the largest IP packets that the way to other nodes takes (default 1500, or what this"
                        + " host's interface takes if that is less)")
        private Integer mtu;

        @Option(
                names = "--insecure",
                description = "make or be in a cluster without TLS although --bind is outside loopback")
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

    @Command(name = "ls", mixinStandardHelpOptions = true, description = "Lists the cluster's hosts.")
    static final class Ls extends AskCommand<Host[]> {
        @Override
        Host[] ask(ApiClient client) {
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
            description = "Shows a node: what runs guests on it, and why.")
    static final class Inspect extends AskCommand<Inspected> {
        @Override
        Inspected ask(ApiClient client) {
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

    /** A node and what it takes of memory, in one object. */
    record Inspected(@JsonUnwrapped Self node, Nodes.Memory memory) {}
}
