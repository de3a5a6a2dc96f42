package dev.stardust.vm.host.service;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmRecords;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.hook.StandardHooks;
import dev.stardust.vm.host.move.MovedData;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.network.NetworkSettings;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.ResolvedSpec.Disk;
import dev.stardust.vm.worker.qemu.QemuSupport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.function.LongFunction;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LocalVmHostTest {
    @TempDir
    Path data;

    private LocalVmHost host() {
        return new LocalVmHost(
                data,
                null,
                new VmDisks(data, null, null, null, null, new FirstReads(null, null, null, 0, null)),
                null,
                null,
                new HostNetwork(
                        new NetworkSettings(
                                "a", data.resolve("network.json"), data, null, "sdbr0", null, false, LinkLocal.BLOCKED),
                        null),
                new Hypervisors(KvmSupport.none("unused"), new QemuSupport(false, Accelerator.TCG, "unused")),
                null,
                false,
                Runnable::run,
                StandardHooks::of);
    }

    /** Creates a stopped VM with one file. */
    private void keep(String vm) throws IOException {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name(vm)
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .hypervisor(Hypervisor.AUTO)
                .build();
        host().save(VmRecord.of(vm, spec, 1, VmState.STOPPED, ""))
                .toCompletableFuture()
                .join();
        Files.writeString(data.resolve("vms").resolve(vm).resolve("serial.log"), "text");
    }

    /** Creates the files that remain when a node is killed during a deletion. */
    private void halfDeleted(String vm) throws IOException {
        keep(vm);
        Files.delete(data.resolve("records").resolve(vm).resolve("vm.json"));
    }

    private List<String> folders() throws IOException {
        try (Stream<Path> all = Files.list(data.resolve("vms"))) {
            return all.map(directory -> directory.getFileName().toString())
                    .sorted()
                    .toList();
        }
    }

    @Test
    void removesLeftoversOfInterruptedDeletion() throws IOException {
        keep("kept");
        halfDeleted("half");
        host().removeLeftovers(Set.of());
        assertEquals(List.of("kept"), folders());
        assertFalse(Files.exists(data.resolve("records/half")));
        assertEquals(
                Set.of("kept"), host().records().toCompletableFuture().join().keySet());
    }

    @Test
    void keepsDirectoryOfRunningVmAndOfDamagedRecord() throws IOException {
        halfDeleted("running");
        keep("damaged");
        Files.writeString(data.resolve("records/damaged/vm.json"), "?");
        host().removeLeftovers(Set.of("running"));
        assertEquals(List.of("damaged", "running"), folders());
    }

    @Test
    void discardsDetachedDiskOnlyIfReplaced() throws IOException {
        keep("vm");
        Path directory = data.resolve("vms/vm");
        String image;
        try (ChunkStore store = ChunkStore.open(data.resolve("segments"))) {
            ImportResult imported = new ImageImporter(store)
                    .importImage(Files.writeString(data.resolve("raw"), "x".repeat(4096)), (done, total) -> {});
            ExtentMap.write(directory.resolve("disk-0.extents"), imported.manifest(), imported.root(), store);
            image = imported.root().hex();
        }
        Path delta = Files.writeString(directory.resolve("disk-0.delta"), "written");
        VmRecords records = new VmRecords(data.resolve("records"));
        VmRecord detached = records.find("vm").orElseThrow();
        ResolvedSpec same = detached.spec().withSystem(List.of(new Disk(image, false, null)), null, null);
        ResolvedSpec other = same.withSystem(List.of(new Disk("other", false, null)), null, null);

        HostDisks.discardDetached(records::spec, same, directory);
        records.save(detached.withSpec(same));
        HostDisks.discardDetached(records::spec, other, directory); // An attached disk that grows.
        assertTrue(Files.exists(delta));

        records.save(detached);
        HostDisks.discardDetached(records::spec, other, directory);
        assertFalse(Files.exists(delta));
    }

    @Test
    void cleanupSucceedsOnEmptyHost() throws IOException {
        host().removeLeftovers(Set.of());
    }

    @Test
    void aMoveThatWouldNotFitOnTheDiskIsRefused() throws IOException {
        MovedData data = new MovedData(host(), null, null);
        LongFunction<List<MovedData.Part>> volume = blocks ->
                List.of(new MovedData.Part(MovedData.Type.VOLUME, "data", "", "", blocks * 4096, blocks, null));
        data.requireSpace(volume.apply(1), 0);
        assertThrows(IOException.class, () -> data.requireSpace(volume.apply(1), 1L << 45));
        String message = assertThrows(IOException.class, () -> data.requireSpace(volume.apply(1L << 45), 0))
                .getMessage();
        assertTrue(message.contains("MiB more free space"), message);
    }
}
