package dev.stardust.ops.cluster.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.s3.BucketBackup;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.BaseEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class SecretMemoryTest {
    private static final String DISK = "d".repeat(64);
    private static final String MEMORY = "a".repeat(64);
    private static final String STATE = "b".repeat(64);
    private static final Workload WITH_SECRET = Workload.OF_IMAGE.withSecrets(Map.of("key", "/etc/key"));

    private final Map<String, String> entries = new TreeMap<>();
    private final Map<String, VmEntry> vms = new TreeMap<>();

    private static ResolvedSpec saved(Workload workload) {
        return ResolvedSpec.builder()
                .name("db")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of(new ResolvedSpec.Disk(DISK, false, null)))
                .hypervisor(Hypervisor.KVM)
                .memory(MEMORY)
                .state(STATE)
                .workload(workload)
                .build();
    }

    private void addSnapshot(String name, ResolvedSpec vm, String parent, String part) {
        entries.put(
                Kind.SNAPSHOTS.key(name),
                Kind.SNAPSHOTS.write(SnapshotEntry.builder()
                        .spec(vm)
                        .made("2026-01-01T00:00:00Z")
                        .parent(parent)
                        .part(part == null ? null : new SnapshotEntry.Part(part, null))
                        .build()));
    }

    /** Adds each kind of entry that can refer to saved memory. */
    private void addAll(Workload workload) {
        ResolvedSpec vm = saved(workload);
        addSnapshot("first", vm, null, null);
        addSnapshot("ram", vm, "first", SnapshotEntry.Part.MEMORY);
        addSnapshot("devices", vm.toBuilder().memory(null).build(), "ram", SnapshotEntry.Part.DEVICE);
        addSnapshot("last", vm, "devices", null);
        entries.put(Kind.BASES.key("warm"), Kind.BASES.write(BaseEntry.of(vm)));
        ResolvedSpec clone = vm.toBuilder().base("removed").build();
        vms.put(
                "db",
                VmEntry.builder().spec(clone.booting()).first(clone).at("ram").build());
    }

    private SnapshotEntry snapshot(String name) {
        return Json.read(entries.get(Kind.SNAPSHOTS.key(name)), SnapshotEntry.class);
    }

    private Set<String> uploadedRoots() {
        BucketBackup backup = new BackupState(entries, Map.of(), vms, Map.of(), null, List.of()).toBackup();
        BackupState.of(backup);
        return Stream.concat(backup.manifests().stream(), backup.chunks().stream())
                .map(ChunkId::hex)
                .collect(Collectors.toSet());
    }

    @Test
    void onlyTheDisksOfAVmWithSecretsAreUploaded() {
        addAll(WITH_SECRET);
        List<String> warnings = SecretMemory.removeFrom(entries, List.of(vms));
        assertEquals(Set.of(DISK), uploadedRoots());
        assertEquals(Set.of("snapshots/first", "snapshots/last", "snapshots/warm"), entries.keySet());
        assertTrue(warnings.get(0).contains(": first, last, warm."), warnings::toString);
        assertTrue(warnings.get(1).contains(": devices, ram."), warnings::toString);
        assertEquals("first", snapshot("last").parent());
        assertEquals("first", vms.get("db").at());
        assertTrue(snapshot("warm").has(SnapshotEntry.UNFLUSHED));
        assertEquals(WITH_SECRET, snapshot("warm").another("warm", "copy").workload());
    }

    @Test
    void aVmWithoutSecretsKeepsItsMemory() {
        addAll(Workload.OF_IMAGE);
        Map<String, String> entriesBefore = Map.copyOf(entries);
        Map<String, VmEntry> vmsBefore = Map.copyOf(vms);
        assertEquals(List.of(), SecretMemory.removeFrom(entries, List.of(vms)));
        assertEquals(entriesBefore, entries);
        assertEquals(vmsBefore, vms);
        assertEquals(Set.of(DISK, MEMORY, STATE), uploadedRoots());
    }
}
