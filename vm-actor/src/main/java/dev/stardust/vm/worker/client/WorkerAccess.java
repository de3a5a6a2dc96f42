package dev.stardust.vm.worker.client;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.DiskFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The parts of a worker's confinement that depend on its VM's devices.
 *
 * @param volumes whether each volume's directory is writable
 * @param connects whether the worker may connect to the sockets of other programs
 * @param userNetwork whether QEMU may open TCP connections
 * @param ports the TCP ports that QEMU may listen on
 */
public record WorkerAccess(Map<String, Boolean> volumes, boolean connects, boolean userNetwork, Set<Integer> ports) {
    private static final String KIND = "worker-access";
    private static final int VERSION = 1;

    /** Returns the access that a machine needs. */
    public static WorkerAccess of(CreateMachine vm) {
        Map<String, Boolean> volumes = new TreeMap<>();
        for (DiskFiles disk : vm.disks()) {
            Path directory = Path.of(disk.extents()).getParent();
            if (!directory.equals(vm.directory())) {
                volumes.merge(directory.toString(), !disk.readOnly(), Boolean::logicalOr);
            }
        }
        List<Nic> user = vm.devices().nics().stream().filter(Nic::isMadeUp).toList();
        return new WorkerAccess(
                volumes,
                vm.devices().connects(),
                !user.isEmpty(),
                user.stream()
                        .flatMap(nic -> nic.ports().stream())
                        .filter(port -> !port.isUdp())
                        .map(PortForward::hostPort)
                        .collect(Collectors.toSet()));
    }

    /** Returns the access that a machine with the devices of {@code now} is known to have. */
    public static WorkerAccess granted(RemoteMachine machine, CreateMachine now) throws IOException {
        Path file = file(machine.workerDirectory());
        return Files.exists(file) ? SealedJson.read(file, KIND, VERSION, WorkerAccess.class) : of(now);
    }

    /** Returns the directories of the volumes that a worker may open. */
    static List<Path> volumesOf(Path worker) throws IOException {
        return Files.exists(file(worker))
                ? SealedJson.read(file(worker), KIND, VERSION, WorkerAccess.class).volumes.keySet().stream()
                        .map(Path::of)
                        .toList()
                : List.of();
    }

    /** Whether this access includes {@code needed}, and no other volume. */
    public boolean fits(WorkerAccess needed) {
        return volumes.equals(needed.volumes)
                && (connects || !needed.connects)
                && (userNetwork || !needed.userNetwork)
                && ports.containsAll(needed.ports);
    }

    /** Records the access of a new worker, unless its VM's devices will always imply it. */
    static void record(Path worker, WorkerUse use) throws IOException {
        if (use.only() != null && (use.takesOver() || !of(use.only()).volumes.isEmpty())) {
            Files.createDirectories(worker.getParent());
            SealedJson.write(file(worker), KIND, VERSION, of(use.only()));
        }
    }

    static void forget(Path worker) throws IOException {
        Files.deleteIfExists(file(worker));
    }

    /** The file is outside the worker's directory, so that the worker cannot change it. */
    private static Path file(Path worker) {
        return worker.resolveSibling(worker.getFileName() + ".access");
    }
}
