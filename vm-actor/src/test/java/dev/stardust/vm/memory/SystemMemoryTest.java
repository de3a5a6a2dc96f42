package dev.stardust.vm.memory;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SystemMemoryTest {
    private static final SystemMemory.Limit MACHINE = new SystemMemory.Limit("the machine", 8 << 20, 3 << 20);

    @TempDir
    Path root;

    private void write(String file, String text) throws IOException {
        Files.createDirectories(root.resolve(file).getParent());
        Files.writeString(root.resolve(file), text + "\n");
    }

    private List<SystemMemory.Limit> read(String membership) throws IOException {
        write("proc/meminfo", "MemTotal:  8192 kB\nMemFree: 1 kB\nMemAvailable:  2048 kB\nSwapFree: 1024 kB");
        write("proc/self/cgroup", membership);
        return new SystemMemory(root).read();
    }

    @Test
    void theLimitOfAParentCgroupCountsWithoutItsPageCache() throws IOException {
        write("sys/fs/cgroup/vms.slice/node/memory.max", "max");
        write("sys/fs/cgroup/vms.slice/memory.max", "1000");
        write("sys/fs/cgroup/vms.slice/memory.current", "900");
        write("sys/fs/cgroup/vms.slice/memory.stat", "file 500\nshmem 470\ninactive_file 10\nactive_file 20");
        assertEquals(
                List.of(MACHINE, new SystemMemory.Limit("the cgroup vms.slice", 1000, 130)),
                read("0::/vms.slice/node"));
    }

    @Test
    void version1CountsThePageCacheOfChildCgroups() throws IOException {
        write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
        write("sys/fs/cgroup/memory/a/memory.limit_in_bytes", "1000");
        write("sys/fs/cgroup/memory/a/memory.usage_in_bytes", "900");
        write("sys/fs/cgroup/memory/a/memory.stat", "active_file 1\ntotal_inactive_file 10\ntotal_active_file 20");
        assertEquals(
                List.of(MACHINE, new SystemMemory.Limit("the cgroup a", 1000, 130)),
                read("4:memory:/a\n1:cpu:/\n0::/"));
    }
}
