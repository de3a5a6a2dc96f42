package dev.stardust.vm.machine.container;

import dev.stardust.chunk.store.file.HostPackages;
import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.platform.Programs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Checks whether this host can run containers. */
public final class ContainerSupport {
    static final String NSPAWN = "systemd-nspawn";
    static final String PACKAGE = "systemd-container";

    private static final int CAP_SYS_ADMIN = 21;

    private ContainerSupport() {}

    /** Returns why this process cannot run containers, with the remedy; empty if it can. */
    public static Optional<String> problem() {
        if (!HostSystem.IS_LINUX) {
            return Optional.of("they need a Linux host");
        }
        if (!ProcessUser.isRoot()) {
            return Optional.of("its node does not run as root. Start the node as root, or run a VM instead");
        }
        if (Programs.find(NSPAWN).isEmpty()) {
            return Optional.of(
                    NSPAWN + " is missing. Run '" + HostPackages.install(PACKAGE) + "' and restart the node");
        }
        try {
            return kernelProblem(Path.of("/"), System.getProperty("os.version"));
        } catch (IOException e) {
            return Optional.of("its kernel cannot be inspected: " + e.getMessage());
        }
    }

    /** Returns which limits this host cannot enforce on its containers, with the remedy. */
    public static Optional<String> warning() {
        try {
            return problem().isPresent()
                    ? Optional.empty()
                    : Optional.of(Cgroups.ofHost().expectedWarning()).filter(text -> !text.isEmpty());
        } catch (IOException e) {
            return Optional.of("warning: cannot read the host's cgroups: " + e.getMessage());
        }
    }

    private static Optional<String> kernelProblem(Path root, String release) throws IOException {
        // Overlays of id-mapped layers.
        if (release.matches("([0-4]|5\\.([0-9]|1[0-8]))\\..*")) {
            return Optional.of("they need Linux 5.19 or newer, but it runs " + release);
        }
        if (Files.readAllLines(root.resolve("proc/self/status")).stream()
                .filter(line -> line.startsWith("CapEff:"))
                .noneMatch(line -> (Long.parseUnsignedLong(line.split("\\s+")[1], 16) >> CAP_SYS_ADMIN & 1) != 0)) {
            return Optional.of("its node lacks CAP_SYS_ADMIN. Start the node with the full privileges of root");
        }
        Path modules = root.resolve("lib/modules/" + release + "/modules.dep");
        for (String type : List.of("erofs", "overlay", "ext4")) {
            if (!Files.readString(root.resolve("proc/filesystems")).contains("\t" + type + "\n")
                    && !(Files.exists(modules) && Files.readString(modules).contains("/" + type + ".ko"))) {
                return Optional.of("its kernel lacks the " + type
                        + " file system. Install that kernel module and restart the node");
            }
        }
        // Loop devices are created on demand, and only devtmpfs shows the new ones.
        if (!Files.exists(root.resolve("dev/loop0"))
                && !Files.readString(root.resolve("proc/mounts")).contains(" /dev devtmpfs ")) {
            return Optional.of("its /dev has no loop devices. Start the node with the host's /dev");
        }
        return Stream.of("dev/fuse", "dev/loop-control", "dev/net/tun")
                .filter(device -> !Files.exists(root.resolve(device)))
                .findFirst()
                .map(device -> "/" + device + " is missing. Run 'modprobe -a fuse loop tun' and restart the node");
    }
}
