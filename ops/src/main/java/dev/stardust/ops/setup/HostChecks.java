package dev.stardust.ops.setup;

import dev.stardust.chunk.store.file.HostPackages;
import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.ops.resource.Checks;
import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.host.HostProbes;
import dev.stardust.ops.setup.host.NodeNetwork;
import dev.stardust.ops.setup.launch.ProductVersion;
import dev.stardust.ops.setup.local.FreePorts;
import dev.stardust.vm.host.service.Hypervisors;
import dev.stardust.vm.machine.container.ContainerSupport;
import dev.stardust.vm.machine.selftest.SelfTestResult;
import dev.stardust.vm.network.ConnectionLimits;
import dev.stardust.vm.network.firewall.FirewallCheck;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.worker.qemu.QemuSupport;
import java.io.IOException;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** Checks this host for {@code stardust doctor}. A running node runs the checks itself, with its own privileges. */
public final class HostChecks {
    private static final long PROGRAM_TIMEOUT_NS = TimeUnit.SECONDS.toNanos(15);

    private final NodeConfig config;
    private final Settings settings;
    private final Function<List<String>, Optional<String>> programs;

    /** @param programs runs a command and returns its output, or nothing if it fails */
    HostChecks(Settings settings, Function<List<String>, Optional<String>> programs) {
        this.settings = settings;
        this.config = new NodeConfig(settings);
        this.programs = programs;
    }

    /** The results of a member's own probes and of its last check of the chunks. */
    public record Probed(
            Hypervisors hypervisors,
            Optional<String> containerProblem,
            Optional<SelfTestResult> selfTest,
            int lostObjects) {}

    /** Checks the host from its node, which has probed the host only once it is a member. */
    public static Checks.HostReport inNode(Settings settings, Optional<Probed> probed) throws IOException {
        List<Finding> findings = new ArrayList<>();
        if (HostSystem.IS_LINUX) {
            findings.addAll(new HostChecks(settings, HostChecks::output)
                    .all(
                            probed.isPresent() ? probed.get().hypervisors() : probe(settings),
                            probed.flatMap(Probed::containerProblem)));
        }
        Map<String, String> facts = SystemFacts.collect();
        probed.flatMap(Probed::selfTest).ifPresent(test -> {
            findings.add(
                    1,
                    new HostChecks(settings, HostChecks::output)
                            .selfTest(test, probed.orElseThrow().hypervisors().qemu()));
            if (!test.log().isEmpty()) {
                facts.put("self-test output", test.log());
            }
        });
        findings.add(Finding.ok("ports", "the node listens on " + new NodeConfig(settings).address()));
        int lost = probed.map(Probed::lostObjects).orElse(0);
        if (lost > 0) {
            findings.add(Finding.error(
                    "data",
                    "images, snapshots, volumes or VMs with lost chunks at this host's last check: " + lost,
                    "stardust cluster check  # names them; run it again after the repair"));
        }
        return new Checks.HostReport(ProductVersion.text(), System.currentTimeMillis(), findings, facts);
    }

    /** Checks the host from a command. If the node is {@code stopped}, its ports must be free. */
    public static List<Finding> outsideNode(NodeConfig config, boolean stopped) throws IOException {
        HostChecks checks = new HostChecks(config.settings(), HostChecks::output);
        List<Finding> findings = checks.all(probe(config.settings()), Optional.empty());
        if (stopped || !config.hasAddress()) {
            findings.add(checks.ports());
        }
        return findings;
    }

    private static Hypervisors probe(Settings settings) throws IOException {
        try (TemporaryDirectory work = new TemporaryDirectory(Files.createTempDirectory("stardust-probe-"))) {
            return HostProbes.hypervisors(settings, work.path());
        }
    }

    /** @param registered why the host could not run containers when its node started */
    private List<Finding> all(Hypervisors found, Optional<String> registered) throws IOException {
        List<Finding> findings = new ArrayList<>(List.of(kvm(found, Path.of("/dev/kvm")), qemu(found)));
        RuntimeChecks runtime = new RuntimeChecks(
                program -> Programs.find(program).isPresent(), stardust("down") + " && " + stardust("up"));
        boolean bridge = HostProbes.usesBridge(settings);
        Optional<RuntimeChecks.Defect> nat = runtime.natDefect(
                bridge,
                bridge && programs.apply(List.of("nft", "list", "tables")).isPresent());
        Optional<Finding> noContainers = runtime.containers(ContainerSupport.problem(), registered, nat);
        findings.add(noContainers.orElseGet(this::containerLimits));
        findings.add(
                RuntimeChecks.network(nat, found.kvm().usable(), found.kvm().linux()));
        if (bridge && nat.isEmpty()) {
            connectionLimits().ifPresent(findings::add);
        }
        findings.add(runtime.imageTools(program -> !Tool.ofSystem(program).equals(program)));
        findings.addAll(new DataChecks(config).all());
        findings.addAll(firewall(bridge && (found.kvm().linux() || noContainers.isEmpty())));
        clock().ifPresent(findings::add);
        return findings;
    }

    Finding kvm(Hypervisors found, Path device) throws IOException {
        KvmSupport kvm = found.kvm();
        if (settings.hypervisor() == Hypervisor.QEMU) {
            return Finding.ok("kvm", "turned off with --hypervisor qemu");
        }
        if (kvm.linux()) {
            return Finding.ok("kvm", "KVM runs the probe guest");
        }
        String restart = stardust("down") + " && " + stardust("up");
        String why = kvm.why();
        String fix = stardust("up") + " --hypervisor qemu";
        if (!Files.exists(device)) {
            why = device
                    + " is missing. Virtualization must be enabled in the firmware, or nested virtualization in a cloud VM";
            fix = "(sudo modprobe kvm_intel || sudo modprobe kvm_amd) && " + restart;
        } else if (!Files.isReadable(device) || !Files.isWritable(device)) {
            String user = System.getProperty("user.name");
            why = "user " + user + " cannot open " + device;
            fix = "sudo chgrp kvm " + device + " && sudo chmod g+rw " + device + " && sudo usermod -aG kvm "
                    + ShellText.quote(user) + "  # then log in again and run: " + restart;
        } else if (kvm.timeoutWarning().isPresent()) {
            fix = restart;
        }
        return found.qemu().usable()
                ? Finding.warning("kvm", why + ". Linux guests fall back to QEMU's slow emulation", fix)
                : Finding.error("kvm", why + ". Linux guests cannot run without QEMU", fix);
    }

    Finding selfTest(SelfTestResult test, QemuSupport qemu) {
        String check = "self-test";
        return switch (test.state()) {
            case PASSED -> Finding.ok(check, test.detail());
            case RUNNING, UNDECIDED ->
                Finding.warning(
                        check,
                        "Stardust's VMM is not tested yet: " + test.detail(),
                        stardust("up") + "  # imports a default kernel if there is none; the node retries by itself");
            case FAILED ->
                qemu.usable()
                        ? Finding.warning(
                                check,
                                test.detail() + ". New Linux guests run on QEMU instead",
                                stardust("doctor") + " --report stardust-report.txt  # attach the file to a bug report")
                        : Finding.error(
                                check,
                                test.detail() + ". Linux guests still use the VMM, because QEMU is missing",
                                "sudo " + HostPackages.install("qemu-system-x86") + " && " + stardust("down") + " && "
                                        + stardust("up"));
        };
    }

    Finding qemu(Hypervisors found) {
        if (settings.hypervisor() == Hypervisor.KVM) {
            return Finding.ok("qemu", "turned off with --hypervisor kvm");
        }
        QemuSupport qemu = found.qemu();
        Optional<String> version = qemu.usable()
                ? programs.apply(List.of(qemu.why(), "--version"))
                        .flatMap(text -> text.lines().findFirst())
                : Optional.empty();
        if (version.isPresent()) {
            return Finding.ok("qemu", version.get());
        }
        String why = qemu.usable() ? "'" + qemu.why() + " --version' fails" : qemu.why();
        String fix = "sudo " + HostPackages.install("qemu-system-x86") + " util-linux && " + stardust("down") + " && "
                + stardust("up");
        return found.kvm().linux() ? Finding.warning("qemu", why, fix) : Finding.error("qemu", why, fix);
    }

    private Finding containerLimits() {
        return ContainerSupport.warning()
                .map(
                        text -> Finding.warning(
                                "containers",
                                text.replaceFirst("^warning: ([^.]*).*", "$1"),
                                "echo +cpu +memory +pids | sudo tee /sys/fs/cgroup/cgroup.subtree_control  # with cgroup v1, mount them; then restart the node"))
                .orElseGet(() -> Finding.ok("containers", "systemd-nspawn and the cgroup controllers are available"));
    }

    /** Returns nothing if the kernel supports the limits. */
    Optional<Finding> connectionLimits() {
        return programs.apply(ConnectionLimits.check()).isPresent()
                ? Optional.empty()
                : Optional.of(Finding.warning(
                        "network",
                        "the kernel lacks a module for connection limits, so one guest can fill the host's connection-tracking table",
                        ConnectionLimits.MODPROBE + " && " + stardust("down") + " && " + stardust("up")));
    }

    Finding ports() {
        if (!config.hasAddress()) {
            return Finding.error(
                    "ports",
                    "this machine does not have the node's address " + settings.bind(),
                    stardust("up") + " --bind auto");
        }
        List<String> busy = config.unavailablePorts();
        return busy.isEmpty()
                ? Finding.ok("ports", "the four ports from " + config.address() + " are free")
                : Finding.error(
                        "ports",
                        "in use or reserved: " + String.join(", ", busy),
                        stardust("up") + " --port-base " + FreePorts.findBase(1));
    }

    /** @param bridged whether guest traffic passes the firewall's rules for a bridge */
    List<Finding> firewall(boolean bridged) throws IOException {
        if (config.isLoopback() && !bridged) {
            return List.of(Finding.ok(
                    "firewall",
                    "no rules are needed: the node listens on loopback, and Linux guests use no NAT bridge"));
        }
        Map<List<String>, Optional<String>> listings = new HashMap<>();
        Function<List<String>, String> rules =
                command -> listings.computeIfAbsent(command, programs).orElse("");
        NetworkInterface device = NetworkInterface.getByInetAddress(InetAddress.getByName(settings.bind()));
        List<FirewallCheck.Problem> problems = new ArrayList<>();
        if (!config.isLoopback()) {
            FirewallCheck.ofNode(device == null ? "any" : device.getName(), settings.portBase(), rules)
                    .ifPresent(problems::add);
        }
        if (bridged) {
            FirewallCheck.natProblem(NodeNetwork.bridge(settings.data(), settings.portBase()), rules)
                    .ifPresent(problems::add);
        }
        List<Finding> findings = problems.stream()
                // Only a warning: a rule that the check cannot evaluate, such as one for a source address, may accept.
                .map(problem -> Finding.warning(
                        "firewall",
                        problem.text(),
                        "sudo " + String.join(" && ", problem.commands()).replace(" && ", " && sudo ")))
                .toList();
        if (listings.values().stream().allMatch(Optional::isEmpty)) {
            return List.of(Finding.warning(
                    "firewall",
                    "not checked: reading the rules needs root, and nft or iptables",
                    ProcessUser.isRoot()
                            ? "sudo " + HostPackages.install("nftables")
                            : "sudo nft list ruleset  # must accept ports " + settings.portBase() + " to "
                                    + (settings.portBase() + 3)));
        }
        return findings.isEmpty() ? List.of(Finding.ok("firewall", "no rule drops Stardust's traffic")) : findings;
    }

    /** Returns nothing on a host without systemd. */
    Optional<Finding> clock() {
        return programs.apply(List.of("timedatectl", "show", "--value", "--property=NTPSynchronized"))
                .map(synced -> synced.equals("yes")
                        ? Finding.ok("clock", "synchronized by NTP")
                        : Finding.warning(
                                "clock", "the clock is not synchronized by NTP", "sudo timedatectl set-ntp true"));
    }

    private String stardust(String command) {
        return (ProcessUser.isRoot() ? "sudo " : "") + "stardust " + command
                + (settings.data().equals(SystemService.DATA) ? "" : " --data " + ShellText.quote(settings.data()));
    }

    private static Optional<String> output(List<String> command) {
        List<String> resolved = new ArrayList<>(command);
        resolved.set(0, Tool.ofSystem(command.get(0)));
        long startNs = System.nanoTime();
        try {
            String text = Tool.run(command.get(0), "to check the host", resolved, input -> {}, () -> {
                if (System.nanoTime() - startNs > PROGRAM_TIMEOUT_NS) {
                    throw new IOException("timed out");
                }
            });
            // nft prints warnings as comments, which are not valid JSON.
            return Optional.of(text.replaceAll("(?m)^#.*\\n?", ""));
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
