package dev.stardust.vm.folder;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.FolderMount;
import dev.stardust.vm.spec.FolderWriters;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Lets one kernel at a time write to a directory or a file of this host. A guest's file locks and shared mappings stay in its
 * own kernel, so a second writer would corrupt a database. Containers share the host's kernel. Thread-safe.
 */
public final class FolderLocks {
    /**
     * One writable mount.
     *
     * @param lineage the inodes of the source and of all directories above it, so that links and other mounts of it match
     */
    private record Lock(String folder, boolean hostLocks, List<Object> lineage) {
        boolean excludes(Lock other) {
            return !(hostLocks && other.hostLocks)
                    && (lineage.contains(other.lineage.get(0)) || other.lineage.contains(lineage.get(0)));
        }
    }

    private final Map<String, List<Lock>> held = new TreeMap<>();

    /** Replaces the locks of a VM by those that this spec needs. Blocks, and fails with CONFLICT if another VM has one. */
    public void acquire(ResolvedSpec vm) {
        List<Lock> wanted = locksOf(vm);
        synchronized (this) {
            wanted.forEach(lock -> requireFree(vm.name(), lock));
            put(vm.name(), wanted);
        }
    }

    /** Like {@link #acquire}, for mounts that a guest has already. Version 0.4 has admitted several writers. */
    public void adopt(ResolvedSpec vm) {
        put(vm.name(), locksOf(vm));
    }

    public void release(String vm) {
        put(vm, List.of());
    }

    private synchronized void put(String vm, List<Lock> locks) {
        held.compute(vm, (name, before) -> locks.isEmpty() ? null : locks);
    }

    private void requireFree(String vm, Lock wanted) {
        held.forEach((other, locks) -> locks.stream()
                .filter(lock -> !other.equals(vm) && lock.excludes(wanted))
                .findFirst()
                .ifPresent(lock -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "VM " + vm + " cannot write to " + wanted.folder + " while VM " + other + " writes to "
                                    + lock.folder + ": " + FolderWriters.DANGER + ". Stop " + other
                                    + ", or add ':ro' to the mount. If the programs need no locks, add ':nolock' ('locks: false' in a deployment file)");
                }));
    }

    private static List<Lock> locksOf(ResolvedSpec vm) {
        return vm.extras().folders().stream()
                .filter(FolderMount::needsLocks)
                .map(mount ->
                        new Lock(mount.folder(), vm.hypervisor().sharesHostLocks(), lineage(Path.of(mount.folder()))))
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
