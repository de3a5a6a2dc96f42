package dev.stardust.vm.worker.server;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.vm.snapshot.ParentMemory;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.worker.client.Exports;
import dev.stardust.vm.worker.export.ExportOps;
import dev.stardust.vm.worker.protocol.BaseExport;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.Devices;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import java.io.IOException;
import java.lang.ref.Reference;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.agrona.BufferUtil;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Exports real guest RAM, of a machine whose guest is the test. */
class IncrementalExportTest {
    private static final int BYTES = 2 << 20;
    private static final int PAGE = DirtyBitmap.PAGE_SIZE;

    @TempDir
    Path directory;

    private final Map<String, WorkerOp> ops = ExportOps.vmExport();
    private final Random random = new Random(7);
    private final byte[] expected = new byte[BYTES];
    private final Map<String, byte[]> stored = new HashMap<>();
    private GuestMemory memory;
    private HostedMachine vm;
    private boolean logging;
    private int maxPages = BYTES / PAGE;

    private void start(boolean clone) throws IOException {
        Path base = null;
        if (clone) {
            random.nextBytes(expected);
            base = Files.write(directory.resolve("base.mem"), expected);
            stored.put("base", expected.clone());
        }
        memory = clone ? GuestMemory.fromBase(base, MemoryLayout.of(BYTES)) : GuestMemory.create(BYTES);
        LocalMachine machine = (LocalMachine) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {LocalMachine.class}, (self, method, args) -> {
                    switch (method.getName()) {
                        case "startDirtyLog", "stopDirtyLog" -> {
                            logging = method.getName().startsWith("start");
                            memory.deviceDirty().clear();
                        }
                        case "collectDirty" -> memory.deviceDirty().drainInto((DirtyBitmap) args[0]);
                        default -> {
                            return method.getName().equals("memory")
                                    ? memory
                                    : method.getReturnType() == boolean.class ? false : null;
                        }
                    }
                    return null;
                });
        CreateMachine spec = CreateMachine.builder()
                .vm("a")
                .epoch(1)
                .memoryMib(BYTES >> 20)
                .cpus(Cpus.ONE)
                .base(Objects.toString(base, null))
                .serialLog(directory.resolve("serial.log").toString())
                .disks(List.of())
                .devices(Devices.NONE)
                .tag("")
                .build();
        vm = new HostedMachine(spec, BuiltMachine.of(machine, List.of(), null));
    }

    @AfterEach
    void close() {
        memory.close();
    }

    private void write(int page) {
        expected[page * PAGE]++;
        memory.putU8((long) page * PAGE, expected[page * PAGE]);
    }

    private void work() {
        random.ints(4, 0, BYTES / PAGE).forEach(this::write);
        int at = random.nextInt(BYTES / PAGE - 20) * PAGE;
        Arrays.fill(expected, at, at + (int) memory.discard(at, 20 * PAGE), (byte) 0);
    }

    private void ask(String op, String id, String parent) {
        JsonNode args = JsonNodeFactory.instance
                .objectNode()
                .put("folder", directory.toString())
                .put(BaseExport.ID, id)
                .put(BaseExport.PARENT, parent)
                .put(BaseExport.MAX_PAGES, maxPages);
        ops.get(op).handle(args, vm, null).toCompletableFuture().join();
    }

    /** Checks an export, and returns whether it was incremental. */
    private boolean export(String id, String parent, Runnable beforePause) throws IOException {
        ask(BaseExport.AHEAD, id, parent);
        beforePause.run();
        ask(BaseExport.OP, null, null);
        ask(BaseExport.DONE, null, null);
        assertEquals(-1, Arrays.mismatch(expected, Exports.read(directory, stored.get(parent))), id);
        return Files.exists(directory.resolve(BaseExport.WINDOWS));
    }

    private boolean snapshot(String id, String parent, Runnable beforePause) throws IOException {
        boolean incremental = export(id, parent, beforePause);
        ask(BaseExport.STORED, id, id);
        stored.put(id, expected.clone());
        return incremental;
    }

    private enum Event {
        NOTHING,
        CLONE,
        NODE_DIES_BEFORE_PAUSE,
        STORING_FAILS,
        PARENT_DELETED,
        MIGRATION_CANCELLED,
        HOTPLUG
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void snapshotIsIncrementalOnlyIfAllChangesAreKnown(boolean clone) throws IOException {
        start(clone);
        work();
        assertEquals(clone, snapshot("0", "base", this::work));
        for (int n = 0; n < 4 * Event.values().length; n++) {
            String parent = Integer.toString(n);
            Event event = Event.values()[n % Event.values().length];
            work();
            switch (event) {
                case NOTHING -> {}
                case CLONE -> export(null, null, this::work);
                case NODE_DIES_BEFORE_PAUSE -> ask(BaseExport.AHEAD, "lost", parent);
                case STORING_FAILS -> export("failed", parent, this::work);
                case PARENT_DELETED -> snapshot("deleted", parent, this::work);
                case MIGRATION_CANCELLED -> vm.claimDirtyLog().close();
                case HOTPLUG -> vm.changed(vm.spec().named("a", 1), List.of());
            }
            work();
            assertEquals(
                    Set.of(Event.NOTHING, Event.CLONE, Event.NODE_DIES_BEFORE_PAUSE)
                            .contains(event),
                    snapshot(Integer.toString(n + 1), parent, this::work),
                    event.name());
        }
    }

    /** Stores the expected RAM as the parent "saved", which the worker has never exported. */
    private ParentMemory saveElsewhere(ChunkStore store) throws IOException {
        stored.put("saved", expected.clone());
        ByteBuffer copy = BufferUtil.allocateDirectAligned(BYTES, PAGE).put(0, expected);
        try {
            Manifest manifest = PageRuns.store(BufferUtil.address(copy), BYTES, store, 1);
            return new ParentMemory("saved", PatchedManifest.of(manifest), 0);
        } finally {
            Reference.reachabilityFence(copy);
        }
    }

    private boolean compare(BaseExport.Comparison step) {
        JsonNode reply = ops.get(BaseExport.COMPARE)
                .handle(WorkerCodec.toTree(step), vm, null)
                .toCompletableFuture()
                .join();
        return WorkerCodec.fromTree(reply, BaseExport.Compared.class).continues();
    }

    @Test
    void comparisonFindsTheWindowsThatChangedWithoutALog() throws IOException {
        start(false);
        IntStream.of(0, 1, 16, 32, 48, 64, 80).forEach(this::write);
        try (ChunkStore store = ChunkStore.open(directory.resolve("store"))) {
            ParentMemory parent = saveElsewhere(store);
            write(16); // differs
            write(33); // extends an extent
            Arrays.fill(expected, 48 * PAGE, 48 * PAGE + (int) memory.discard(48L * PAGE, PAGE), (byte) 0);
            write(100); // is new
            memory.putU8(120L * PAGE, (byte) 0); // is allocated, but still zero

            parent.offerHashes(step -> {
                boolean continues = compare(step);
                if (step.last()) {
                    write(64);
                }
                return continues;
            });
        }

        assertTrue(snapshot("0", "saved", () -> {}));
        assertEquals("{1, 2, 3, 4, 6}", bits(BaseExport.WINDOWS));
        assertFalse(compare(new BaseExport.Comparison("0", null, false)), "the log knows the next changes");
    }

    @Test
    void comparisonTreatsAPatchedExtentAsChanged() throws IOException {
        start(false);
        IntStream.of(0, 1, 16).forEach(this::write);
        try (ChunkStore store = ChunkStore.open(directory.resolve("store"))) {
            Manifest extents = saveElsewhere(store).manifest().extents();
            byte[] patch = Arrays.copyOfRange(stored.get("saved"), PAGE, 2 * PAGE);
            stored.get("saved")[PAGE] = ++patch[0];
            Manifest patches =
                    Manifest.builder(BYTES).add(PAGE, PAGE, Blake3.hash(patch)).build();

            new ParentMemory("saved", new PatchedManifest(extents, patches), 0).offerHashes(this::compare);
        }

        assertTrue(snapshot("0", "saved", () -> {}));
        assertEquals("{0}", bits(BaseExport.WINDOWS));
    }

    @Test
    void comparisonIsDiscardedIfAMigrationTakesTheLog() throws IOException {
        start(false);
        write(0);
        try (ChunkStore store = ChunkStore.open(directory.resolve("store"))) {
            saveElsewhere(store).offerHashes(step -> {
                if (step.last()) {
                    write(200);
                    vm.claimDirtyLog().close();
                }
                return compare(step);
            });
        }

        assertFalse(snapshot("0", "saved", () -> {}));
    }

    @Test
    void unloggedDiscardIsSavedAndNoPageIsAllocated() throws IOException {
        start(false);
        IntStream.of(0, 17, 40).forEach(this::write);
        snapshot("0", null, () -> {});
        Arrays.fill(expected, 0, (int) memory.discard(0, PAGE), (byte) 0);
        memory.deviceDirty().clear();

        snapshot("1", "0", () -> write(150));

        assertArrayEquals(new byte[] {1, 2}, Files.readAllBytes(directory.resolve(BaseExport.WINDOWS)));
        DirtyBitmap allocated = DirtyBitmap.forBytes(BYTES);
        memory.addTouched(allocated);
        assertEquals(3, allocated.cardinality());
    }

    @ParameterizedTest
    @CsvSource({"512, '{1}', '{0, 40, 41, 42, 43, 44, 45, 46, 47}'", "1, '{1, 2}', '{0}'", "0, '{0, 1, 2}', '{}'"})
    void windowIsExportedWholeIfMostOfItChangedOrNoSinglePagesAreLeft(int allowed, String windows, String pages)
            throws IOException {
        maxPages = allowed;
        start(false);
        IntStream.range(0, 48).forEach(this::write);
        snapshot("0", null, () -> {});

        write(0);
        IntStream.range(16, 24).forEach(this::write);
        IntStream.range(40, 48).forEach(this::write);
        snapshot("1", "0", () -> write(24));

        assertEquals(List.of(windows, pages), List.of(bits(BaseExport.WINDOWS), bits(BaseExport.PAGES)));
    }

    private String bits(String file) throws IOException {
        return BitSet.valueOf(Files.readAllBytes(directory.resolve(file))).toString();
    }

    @Test
    void cloningDoesNotLeaveTheLogRunning() throws IOException {
        start(false);
        export(null, null, () -> assertTrue(logging));
        assertFalse(logging);
    }
}
