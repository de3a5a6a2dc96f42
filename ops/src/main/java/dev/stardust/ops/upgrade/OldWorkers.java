package dev.stardust.ops.upgrade;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.worker.client.LiveWorker;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Keeps a node from taking over VMs that it cannot serve. Such VMs keep running, and the previous version can stop them. */
public final class OldWorkers {
    /** Workers report no release, and their protocol version is the same from 0.1b to 0.4. */
    private static final Pattern OLD_JAR = Pattern.compile("/vm-actor-0\\.[123]\\.[^/:]*\\.jar");

    private OldWorkers() {}

    /** Fails if a worker of 0.3 or earlier has VMs. Changes nothing. */
    public static void requireNone(Path data) throws IOException {
        List<String> vms = LiveWorker.in(DataLayout.workers(data)).stream()
                .filter(worker -> OLD_JAR.matcher(worker.commandLine()).find())
                .flatMap(worker -> worker.vms().stream())
                .sorted()
                .toList();
        if (!vms.isEmpty()) {
            throw refusal("Stardust 0.3 or older started these VMs, which still run: " + String.join(", ", vms), vms);
        }
    }

    /**
     * Fails if a running VM replicates to the chunk store, as workers of 0.4 do while their cluster has older hosts. Its flushes
     * would wait forever. Otherwise deletes the files of that replication, whose writes no flush has confirmed.
     */
    public static void retireOutboxes(Path data, ClusterState state) throws IOException {
        List<String> vms = LiveWorker.in(DataLayout.workers(data)).stream()
                .flatMap(worker -> worker.vms().stream())
                .filter(vm -> writesReplica(state, vm))
                .sorted()
                .toList();
        if (!vms.isEmpty()) {
            throw refusal("these VMs still use the replication of Stardust 0.3: " + String.join(", ", vms), vms);
        }
        for (Path parent : List.of(DataLayout.vms(data), DataLayout.volumes(data))) {
            if (Files.isDirectory(parent)) {
                deleteOutboxes(parent);
            }
        }
    }

    private static boolean writesReplica(ClusterState state, String vm) {
        return state.find(Kind.VMS, vm).stream()
                .flatMap(entry -> Stream.concat(
                        DiskReplicas.disksOf(entry.spec()).stream().map(disk -> DiskReplicas.name(entry.spec(), disk)),
                        entry.spec().extras().volumes().stream()
                                .filter(volume -> !volume.readOnly())
                                .map(VolumeMount::name)))
                .anyMatch(name -> state.find(Kind.REPLICAS, name).isPresent()
                        && state.find(Kind.MIRRORS, name).isEmpty());
    }

    private static void deleteOutboxes(Path parent) throws IOException {
        try (Stream<Path> directories = Files.list(parent)) {
            for (Path directory : directories.toList()) {
                String[] names = directory.toFile().list((in, name) -> name.startsWith("outbox"));
                for (String name : names == null ? new String[0] : names) {
                    Files.deleteIfExists(directory.resolve(name));
                }
            }
        }
    }

    private static ClusterException refusal(String why, List<String> vms) {
        return new ClusterException(
                ErrorCode.REFUSED,
                "cannot upgrade this node: " + why + ". Start the node with its previous version, run 'stardust stop "
                        + String.join(" ", vms) + "', and then upgrade again");
    }
}
