package dev.stardust.vm.memory;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Reads how close the machine, and each cgroup that limits this process, is to an out-of-memory kill. */
public final class SystemMemory {
    /**
     * A limit that the kernel enforces.
     *
     * @param name what has the limit, for messages
     * @param freeBytes includes the page cache that the kernel can reclaim
     */
    public record Limit(String name, long totalBytes, long freeBytes) {}

    /** The names of the files and fields differ between the two versions of cgroups. */
    private record Cgroup(Path directory, String limit, String usage, String fieldPrefix) {}

    private final Path meminfo;
    private final List<Cgroup> cgroups = new ArrayList<>();

    /** @param root the directory that contains {@code proc} and {@code sys} */
    public SystemMemory(Path root) throws IOException {
        meminfo = root.resolve("proc/meminfo");
        Path membership = root.resolve("proc/self/cgroup");
        for (String line : Files.exists(membership) ? Files.readAllLines(membership) : List.<String>of()) {
            String[] parts = line.split(":", 3);
            boolean unified = parts[1].isEmpty();
            if (unified || parts[1].equals("memory")) {
                Path top = root.resolve("sys/fs/cgroup").resolve(parts[1]);
                for (Path at = top.resolve(parts[2].substring(1)); at.startsWith(top); at = at.getParent()) {
                    cgroups.add(
                            unified
                                    ? new Cgroup(at, "memory.max", "memory.current", "")
                                    : new Cgroup(at, "memory.limit_in_bytes", "memory.usage_in_bytes", "total_"));
                }
            }
        }
    }

    /** Returns the limits, starting with the machine's. */
    public List<Limit> read() throws IOException {
        long total = KernelCounters.sum(meminfo, "MemTotal:");
        List<Limit> limits = new ArrayList<>();
        limits.add(new Limit("the machine", total, KernelCounters.sum(meminfo, "MemAvailable:", "SwapFree:")));
        for (Cgroup cgroup : cgroups) {
            Path directory = cgroup.directory();
            Path file = directory.resolve(cgroup.limit());
            long limit = Files.isReadable(file) ? number(file) : Long.MAX_VALUE;
            if (limit < total) {
                long cache = KernelCounters.sum(
                        directory.resolve("memory.stat"),
                        cgroup.fieldPrefix() + "active_file ",
                        cgroup.fieldPrefix() + "inactive_file ");
                limits.add(new Limit(
                        "the cgroup " + directory.getFileName(),
                        limit,
                        limit - number(directory.resolve(cgroup.usage())) + cache));
            }
        }
        return limits;
    }

    private static long number(Path file) throws IOException {
        String text = Files.readAllLines(file).get(0);
        return text.equals("max") ? Long.MAX_VALUE : Long.parseLong(text);
    }
}
