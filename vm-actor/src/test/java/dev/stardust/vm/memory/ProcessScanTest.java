package dev.stardust.vm.memory;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.vm.worker.protocol.MemoryLocation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ProcessScanTest {
    private static final int MIB = 1 << 20;

    private static VmMemory measure(GuestMemory memory) throws IOException {
        MemoryLocation.Range ram = new MemoryLocation.Range(memory.address(), memory.sizeBytes(), memory.file());
        return ProcessScan.ofWorker(ProcessHandle.current().pid(), Map.of("vm", new MemoryLocation(List.of(ram), 0)))
                .vms()
                .get("vm");
    }

    @Test
    void pageCacheIsSharedEvenIfOnlyOneVmMapsIt(@TempDir Path directory) throws IOException {
        Path base = Files.write(directory.resolve("base"), new byte[16 * MIB]);
        try (GuestMemory memory = GuestMemory.fromBase(base, MemoryLayout.of(16 * MIB))) {
            memory.write(0, new byte[4 * MIB]);
            memory.read(0, new byte[16 * MIB]);
            assertEquals(new VmMemory(4 * MIB, 12 * MIB), measure(memory));
        }
    }

    @Test
    void aMemoryFileIsPrivateEvenWhereItIsNotMapped() throws IOException {
        try (GuestMemory memory = GuestMemory.create(16 * MIB)) {
            memory.write(0, new byte[2 * MIB]);
            assertEquals(2 * MIB, Libc.C.pwrite(memory.file(), memory.address(), 2 * MIB, 8 * MIB));
            assertEquals(new VmMemory(4 * MIB, 0), measure(memory));
        }
    }
}
