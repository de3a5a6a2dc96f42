package dev.stardust.vm.storage.bind;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.BindWriters;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Lets one kernel at a time write to a directory or a file of this host. A guest's file locks and shared mappings stay in its
 * own kernel, so a second writer would corrupt a database. Containers share the host's kernel. Other nodes on the same machine
 * count too, while they run. Thread-safe.
 */
public final class BindLocks {
    /**
     * One writable mount.
     *
     * @param lineage the inodes of the source and of all directories above it, so that links and other mounts of it match
     */
    private record Lock(String directory, boolean hostLocks, List<Object> lineage, WriterMarks.Writer writer) {
        boolean excludes(Lock other) {
            return !(hostLocks && other.hostLocks)
                    && (lineage.contains(other.lineage.get(0)) || other.lineage.contains(lineage.get(0)));
        }
    }

    private final Map<String, List<Lock>> held = new TreeMap<>();
    private final WriterMarks marks = new WriterMarks();

    /** Replaces the locks of a VM by those that this spec needs. Blocks, and fails with CONFLICT if another VM has one. */
    public void acquire(ResolvedSpec vm) {
        List<Lock> wanted = locksOf(vm);
        synchronized (this) {
            wanted.forEach(lock -> requireFree(vm.name(), lock));
            List<Lock> before = held.getOrDefault(vm.name(), List.of());
            put(vm.name(), wanted);
            wanted.stream()
                    .filter(lock -> marks.isExcluded(lock.writer))
                    .findFirst()
                    .ifPresent(lock -> {
                        put(vm.name(), before);
                        throw conflict(vm.name(), lock, "a VM of another node on this machine writes there", "that VM");
                    });
        }
    }

    /** Like {@link #acquire}, for mounts that a guest has already. Version 0.4 has admitted several writers. */
    public void adopt(ResolvedSpec vm) {
        put(vm.name(), locksOf(vm));
    }

    public void release(String vm) {
        put(vm, List.of());
    }

    /** Releases all locks, as the exit of the node's process does. */
    public synchronized void close() {
        List.copyOf(held.keySet()).forEach(this::release);
    }

    private synchronized void put(String vm, List<Lock> locks) {
        held.compute(vm, (name, before) -> locks.isEmpty() ? null : locks);
        marks.set(held.values().stream()
                .flatMap(List::stream)
                .flatMap(lock -> lock.writer.own().stream())
                .collect(Collectors.toSet()));
    }

    private void requireFree(String vm, Lock wanted) {
        held.forEach((other, locks) -> locks.stream()
                .filter(lock -> !other.equals(vm) && lock.excludes(wanted))
                .findFirst()
                .ifPresent(lock -> {
                    throw conflict(vm, wanted, "VM " + other + " writes to " + lock.directory, other);
                }));
    }

    private static ClusterException conflict(String vm, Lock wanted, String cause, String other) {
        return new ClusterException(
                ErrorCode.CONFLICT,
                "VM " + vm + " cannot write to " + wanted.directory + " while " + cause + ": " + BindWriters.DANGER
                        + ". Stop " + other
                        + ", or add ':ro' to the mount. If the programs need no locks, add ':nolock' ('locks: false' in a deployment file)");
    }

    private static List<Lock> locksOf(ResolvedSpec vm) {
        return vm.extras().folders().stream()
                .filter(BindMount::needsLocks)
                .map(mount -> new Lock(
                        mount.folder(),
                        vm.hypervisor().sharesHostLocks(),
                        lineage(Path.of(mount.folder())),
                        WriterMarks.writerTo(
                                Path.of(mount.folder()), vm.hypervisor().sharesHostLocks())))
                .toList();
    }

    private static List<Object> lineage(Path source) {
        try {
            List<Object> inodes = new ArrayList<>();
            for (Path path = source.toRealPath(); path != null; path = path.getParent()) {
                Object inode =
                        Files.readAttributes(path, BasicFileAttributes.class).fileKey();
                inodes.add(inode == null ? path : inode);
            }
            return inodes;
        } catch (IOException e) {
            return List.of(source); // The mount reports this error.
        }
    }
}
