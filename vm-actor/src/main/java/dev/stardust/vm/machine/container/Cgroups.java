package dev.stardust.vm.machine.container;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates the cgroups of containers, and changes no others. With version 1 they lie below the node's own cgroups. With
 * version 2 a cgroup that has processes cannot pass controllers on, so they lie in a {@link DelegatedScope}, or below
 * the root on a host without systemd.
 */
final class Cgroups {
    private static final Logger LOG = LoggerFactory.getLogger(Cgroups.class);

    /** systemd-nspawn itself uses the hierarchy "systemd". */
    private static final List<String> V1_HIERARCHIES = List.of("memory", "cpu", "pids", "systemd");

    /** The kernel's default period. */
    private static final long CPU_PERIOD_US = 100_000;

    private static final int MAX_TASKS = 4096;

    /** Shared by the containers that this process starts. */
    private static final DelegatedScope SCOPE = new DelegatedScope(List.of("systemd-run"));

    private final Path mount;
    private final DelegatedScope scope;
    private final boolean unified;
    private final List<Path> parents = new ArrayList<>();

    /**
     * @param own the lines of {@code /proc/self/cgroup}
     * @param scope null if systemd does not manage the host
     */
    Cgroups(Path mount, List<String> own, DelegatedScope scope) {
        this.mount = mount;
        unified = Files.exists(mount.resolve("cgroup.controllers"));
        this.scope = unified ? scope : null;
        parents.add(unified ? mount : mount.resolve("unified"));
        for (String line : own) {
            String[] fields = line.split(":", 3);
            Stream.of(fields[1].replace("name=", "").split(","))
                    .filter(V1_HIERARCHIES::contains)
                    .findFirst()
                    .ifPresent(name -> parents.add(mount.resolve(name + fields[2])));
        }
        parents.removeIf(parent -> !Files.isWritable(parent));
    }

    static Cgroups ofHost() throws IOException {
        return new Cgroups(
                Path.of("/sys/fs/cgroup"),
                Files.readAllLines(Path.of("/proc/self/cgroup")),
                DelegatedScope.isAvailable() ? SCOPE : null);
    }

    boolean isUnified() {
        return unified;
    }

    /** Creates a cgroup in each hierarchy. The name is new, because the shim of an earlier run removes its own. */
    List<Path> create(String prefix) throws IOException {
        String name = prefix + "." + Long.toHexString(System.nanoTime());
        List<Path> groups = new ArrayList<>();
        for (Path parent : scope == null ? parents : List.of(scope.open(mount))) {
            groups.add(Files.createDirectory(parent.resolve(name)));
        }
        return groups;
    }

    /** Sets the limits. Returns a warning about those that the host cannot enforce, or an empty string. */
    static String limit(List<Path> groups, int memoryMib, int cpus) {
        long bytes = (long) memoryMib << 20;
        List<String> missing = new ArrayList<>();
        if (!set(groups, "memory.max", bytes) && !set(groups, "memory.limit_in_bytes", bytes)) {
            missing.add("memory");
        }
        if (!set(groups, "cpu.max", cpus * CPU_PERIOD_US) && !set(groups, "cpu.cfs_quota_us", cpus * CPU_PERIOD_US)) {
            missing.add("cpu");
        }
        if (!set(groups, "pids.max", MAX_TASKS)) {
            missing.add("pids");
        }
        // These files exist only if the kernel accounts for swap.
        set(groups, "memory.swap.max", 0);
        set(groups, "memory.memsw.limit_in_bytes", bytes);
        return warning(missing);
    }

    /** Returns the warning that {@link #limit} is going to return, without creating a cgroup. */
    String expectedWarning() throws IOException {
        List<String> missing = new ArrayList<>(List.of("memory", "cpu", "pids"));
        for (Path parent : parents) {
            // systemd enables the kernel's controllers on demand.
            Path delegated = parent.resolve(scope == null ? "cgroup.subtree_control" : "cgroup.controllers");
            if (Files.exists(delegated)) {
                missing.removeAll(List.of(Files.readString(delegated).split("\\s+")));
            } else {
                missing.removeIf(name -> parent.startsWith(mount.resolve(name))
                        && (!name.equals("cpu") || Files.exists(parent.resolve("cpu.cfs_quota_us"))));
            }
        }
        return warning(missing);
    }

    private static String warning(List<String> missing) {
        return missing.isEmpty()
                ? ""
                : "warning: the host cannot enforce the container's limits on " + String.join(", ", missing)
                        + ". Enable these cgroup controllers, as 'stardust doctor' on that host shows, and restart the node and the container";
    }

    private static boolean set(List<Path> groups, String file, long value) {
        for (Path group : groups) {
            try {
                if (Files.exists(group.resolve(file))) {
                    Files.writeString(group.resolve(file), Long.toString(value));
                    return true;
                }
            } catch (IOException e) {
                LOG.warn("cannot set {}: {}", group.resolve(file), e.getMessage());
            }
        }
        return false;
    }

    /** Removes the cgroups that a killed shim has left. The kernel refuses to remove any that are in use. */
    void removeLeftovers(String prefix) {
        parents.forEach(parent -> removeBelow(parent, prefix + ".*"));
        if (scope != null) {
            scope.directory().ifPresent(parent -> removeBelow(parent, prefix + ".*"));
        }
    }

    private static void removeBelow(Path parent, String glob) {
        try (DirectoryStream<Path> entries = Files.newDirectoryStream(parent, glob)) {
            for (Path entry : entries) {
                if (Files.isDirectory(entry)) {
                    removeBelow(entry, "*");
                    Files.deleteIfExists(entry);
                }
            }
        } catch (IOException e) {
            LOG.debug("cannot remove a cgroup in {}: {}", parent, e.getMessage());
        }
    }
}
