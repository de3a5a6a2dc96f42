package dev.stardust.vm.machine;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.LayerTable;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.vm.boot.LayerFiles;
import dev.stardust.vm.machine.hotplug.BootHardware;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DaxWindowsTest {
    private static final int LAYER = LayerTable.BYTES;
    private static final int WINDOW_MIB = 512;

    @TempDir
    Path data;

    private ChunkStore store;
    private LayerFiles files;
    private DaxWindows windows;

    @BeforeEach
    void open() throws IOException {
        store = ChunkStore.open(DataLayout.segments(data));
        HostDisks disks = new HostDisks(data, store, store, null, null, null);
        files = disks.layerFiles();
        windows = new DaxWindows(disks, store, LazyMemoryLoader.none(store), null);
    }

    @AfterEach
    void close() throws IOException {
        store.close();
    }

    private static byte[] content(int seed) {
        byte[] bytes = new byte[LAYER];
        new Random(seed).nextBytes(bytes);
        return bytes;
    }

    private ChunkId put(byte[] bytes) throws IOException {
        store.put(Blake3.hash(bytes), ByteBuffer.wrap(bytes));
        return Blake3.hash(bytes);
    }

    /** The table claims the same diff id for every layer. */
    private ChunkId disk(int... seeds) throws IOException {
        List<LayerTable.Layer> layers = IntStream.rangeClosed(1, seeds.length)
                .mapToObj(i -> new LayerTable.Layer((long) i * LAYER, LAYER, "ab".repeat(32), LayerTable.ANY_CONTEXT))
                .toList();
        Manifest.Builder disk =
                Manifest.builder(1L << 30).add(0, LAYER, put(new LayerTable(layers, WINDOW_MIB << 20).toBytes()));
        for (int i = 0; i < seeds.length; i++) {
            disk.add(layers.get(i).offset(), LAYER, put(content(seeds[i])));
        }
        return ManifestStore.write(disk.build(), store);
    }

    private Path directory(String vm) {
        return DataLayout.vms(data).resolve(vm);
    }

    private static ResolvedSpec vm(ChunkId disk, int memoryMib, boolean strict) {
        return ResolvedSpec.builder()
                .name("web")
                .memoryMib(memoryMib)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of(new ResolvedSpec.Disk(disk.hex(), false, DiskLimit.NONE)))
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .strict(strict)
                .hypervisor(Hypervisor.AUTO)
                .linux(new ImageLinux(
                        new StoredFile("aa", 1, "bb"), null, null, "/dev/vda", ImageBoot.LAYERS, "agent", ""))
                .build();
    }

    private ResolvedSpec booted(ResolvedSpec vm) {
        return windows.assign(BootHardware.assign(vm), false);
    }

    @Test
    void equalLayersShareAFileUntilTheirLastUserIsRemoved() throws IOException {
        List<Path> first = files.prepare(disk(1, 2), directory("a"));
        List<Path> second = files.prepare(disk(2, 3), directory("b"));
        assertEquals(first.get(1), second.get(0));
        assertArrayEquals(content(3), Files.readAllBytes(second.get(1)));
        assertEquals(4L * LAYER, files.storedBytes());
        assertEquals(0, LayerFiles.removeUnused(data));
        files.release(directory("a"));
        AtomicBoolean loaded = new AtomicBoolean();
        files.pinUntil(files.parts(disk(1, 2)), loaded::get);
        assertEquals(0, LayerFiles.removeUnused(data));
        loaded.set(true);
        assertEquals(LAYER, LayerFiles.removeUnused(data));
        assertFalse(Files.exists(first.get(0)));
        assertArrayEquals(content(2), Files.readAllBytes(second.get(0)));
    }

    @Test
    void interruptedOrDeletedFileIsFilledAgain() throws IOException {
        files.reserve(files.parts(disk(1)), directory("a"));
        for (int round = 0; round < 2; round++) {
            Path file =
                    new LayerFiles(data, store).prepare(disk(1), directory("a")).get(0);
            assertArrayEquals(content(1), Files.readAllBytes(file));
            Files.delete(file);
        }
    }

    @Test
    void windowKeepsItsAddressAndItsStoredForm() throws IOException {
        ResolvedSpec vm = booted(vm(disk(1), 256, false));
        assertEquals(7L << 30, windows.describe(vm).guestAddress());
        assertTrue(Json.write(vm.extras().hardware()).contains("\"windowMib\":512"));
        assertFalse(Json.write(vm.extras().hardware().withWindowMib(0)).contains("window"));
        assertThrows(
                IOException.class,
                () -> windows.describe(vm.withHardware(vm.extras().hardware().withWindowMib(2))));
    }

    @Test
    void smallStrictAndDamagedVmsGetNoWindow() throws IOException {
        ChunkId blank = ManifestStore.write(Manifest.builder(1L << 30).build(), store);
        for (ResolvedSpec vm : List.of(vm(disk(1), 128, false), vm(disk(1), 256, true), vm(blank, 256, false))) {
            assertNull(windows.describe(booted(vm)));
        }
    }
}
