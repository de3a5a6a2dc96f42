package dev.stardust.ops.setup;

import dev.stardust.chunk.store.file.HostPackages;
import dev.stardust.ops.resource.Checks.Finding;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * Checks that the host has the programs that the first image, VM and container need.
 *
 * @param onPath whether a program is on the node's PATH
 * @param restart the command that restarts the node
 */
record RuntimeChecks(Predicate<String> onPath, String restart) {
    /** The programs and their Debian packages. */
    private static final Map<String, String> BRIDGE =
            Map.of("ip", "iproute2", "nft", "nftables", "sysctl", "procps", "dnsmasq", "dnsmasq-base");

    private static final Map<String, String> PASST = Map.of("passt", "passt");
    private static final Map<String, String> NSPAWN = Map.of("systemd-nspawn", "systemd-container");
    private static final Map<String, String> IMAGES = Map.of(
            "mke2fs", "e2fsprogs", "resize2fs", "e2fsprogs", "debugfs", "e2fsprogs", "depmod", "kmod", "tar", "tar");

    /** Why something does not work, and the command that fixes it. */
    record Defect(String why, String fix) {}

    private static Optional<Defect> missing(Map<String, String> needed, Predicate<String> exists) {
        Map<String, String> missing = new TreeMap<>(needed);
        missing.keySet().removeIf(exists);
        List<String> packages = missing.values().stream().distinct().toList();
        return missing.isEmpty()
                ? Optional.empty()
                : Optional.of(new Defect(
                        "cannot find " + String.join(", ", missing.keySet()),
                        String.join(
                                " && ",
                                packages.stream()
                                        .map(name -> "sudo " + HostPackages.install(name))
                                        .toList())));
    }

    /** @param inSbin whether a program is in /usr/sbin, where the image tools are also looked for */
    Finding imageTools(Predicate<String> inSbin) {
        return missing(IMAGES, onPath.or(inSbin))
                .map(defect -> Finding.warning(
                        "programs", defect.why() + ", so images, kernels or volumes cannot be created", defect.fix()))
                .orElse(Finding.ok("programs", "the programs for images, kernels and volumes are installed"));
    }

    /**
     * Returns why the default network fails for containers and for guests on Stardust's VMM.
     *
     * @param nftWorks whether nft can read the kernel's rules
     */
    Optional<Defect> natDefect(boolean bridge, boolean nftWorks) {
        return missing(bridge ? BRIDGE : PASST, onPath)
                .map(defect -> new Defect(defect.why(), defect.fix() + "  # the node's PATH must include /usr/sbin"))
                .or(() -> bridge && !nftWorks
                        ? Optional.of(new Defect("'nft list tables' fails", "sudo modprobe nf_tables"))
                        : Optional.empty());
    }

    /**
     * @param kvm whether any guest runs on Stardust's VMM
     * @param linuxOnKvm whether Linux guests do, so that a plain {@code run} needs the network
     */
    static Finding network(Optional<Defect> nat, boolean kvm, boolean linuxOnKvm) {
        if (!kvm) {
            return Finding.ok("network", "VMs use QEMU's own NAT");
        }
        return nat.map(defect -> new Finding(
                        "network",
                        linuxOnKvm ? "error" : "warning",
                        "VMs on KVM cannot start with a NAT network: " + defect.why(),
                        defect.fix()))
                .orElse(Finding.ok("network", "the programs for NAT networks are installed"));
    }

    /**
     * Returns why a first container would fail, or empty. It is a warning, because containers are optional.
     *
     * @param problem why the host cannot run containers now
     * @param registered why it could not when the node started; the scheduler uses this
     */
    Optional<Finding> containers(Optional<String> problem, Optional<String> registered, Optional<Defect> nat) {
        return problem.map(why -> new Defect(
                        "not available on this host: " + why,
                        missing(NSPAWN, onPath)
                                .map(defect -> defect.fix() + " && " + restart)
                                .orElse(restart + "  # after fixing the cause")))
                .or(() -> registered.map(why -> new Defect("not available when the node started: " + why, restart)))
                .or(() -> nat.map(
                        defect -> new Defect("they cannot start with a NAT network: " + defect.why(), defect.fix())))
                .map(defect -> Finding.warning("containers", defect.why(), defect.fix()));
    }
}
