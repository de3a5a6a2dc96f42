package dev.stardust.vm.snapshot.bundle;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.state.BaseEntry;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Roots;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StoredState;
import dev.stardust.vm.state.VmEntry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Follows a machine state through everything that refers to its chunks. */
class LargeStateTest {
    /** 32 vCPUs with the longest CPUID and MSR lists that the VMM accepts from KVM, and the devices. */
    private static final int LARGEST = 32 * (6_736 + 256 * 40 + 1_024 * 16) + 65_536;

    private final BundleSample store = new BundleSample();

    private static byte[] state(int size) {
        byte[] state = new byte[size];
        new Random(size).nextBytes(state);
        Arrays.fill(state, size - size / 8, size, (byte) 0);
        return state;
    }

    private ResolvedSpec snapshot(byte[] state, Hypervisor savedBy) throws IOException {
        return store.vm(1, 1, 100).sized(32, 64).toBuilder()
                .hypervisor(savedBy)
                .state(StoredState.write(state, savedBy, store))
                .build();
    }

    private static Entry entry(Op put, String key) {
        return KvState.EMPTY
                .apply(1, 1, new Txn("put", List.of(), List.of(put)))
                .state()
                .get(key)
                .orElseThrow();
    }

    @ParameterizedTest
    @CsvSource({"KVM,65536", "KVM,65537", "KVM," + LARGEST, "QEMU,100", "QEMU," + LARGEST})
    void survivesGarbageCollectionAndABundle(Hypervisor savedBy, int size, @TempDir Path directory) throws IOException {
        byte[] state = state(size);
        ResolvedSpec vm = snapshot(state, savedBy);

        ResolvedSpec resumed = vm.booting().booted("key", vm.bootAlone());
        for (Entry entry : List.of(
                entry(
                        Kind.SNAPSHOTS.put(
                                "a", SnapshotEntry.builder().spec(vm).made("").build()),
                        Kind.SNAPSHOTS.key("a")),
                entry(Kind.BASES.put("a", BaseEntry.of(vm)), Kind.BASES.key("a")),
                entry(Kind.VMS.put("a", VmEntry.builder().spec(resumed).build()), Kind.VMS.key("a")))) {
            Roots roots = new Roots();
            roots.add(entry);
            BundleSample kept = new BundleSample();
            roots.forEach(store, id -> kept.put(store.chunks.get(id)));
            assertArrayEquals(state, StoredState.of(vm.state(), savedBy).read(kept), entry.key());
        }

        store.pack(directory.resolve("bundle"), vm, null, null);
        try (BundleFile bundle = BundleFile.open(directory.resolve("bundle"))) {
            BundleSample other = new BundleSample();
            BundleContents contents = bundle.contents(null);
            contents.copy(other, Progress.NONE);
            assertArrayEquals(
                    state, StoredState.of(contents.vm().vm().state(), savedBy).read(other));
        }
    }

    @Test
    void onlyALargeStateOfOurVmmHasAPrefix() throws IOException {
        ResolvedSpec small = snapshot(state(65_536), Hypervisor.KVM);
        assertEquals(Blake3.hash(state(65_536)).hex(), small.state());

        ResolvedSpec qemu = snapshot(state(65_537), Hypervisor.QEMU);
        assertEquals(
                65_537, ManifestStore.read(ChunkId.ofHex(qemu.state()), store).sizeBytes());

        ResolvedSpec large = snapshot(state(65_537), Hypervisor.KVM);
        assertEquals("manifest:" + qemu.state(), large.state());
    }

    @Test
    void anUntrustedStateKeepsItsChunksAndIsPackedWithoutItsMark() throws IOException {
        byte[] state = state(65_537);
        ResolvedSpec plain = snapshot(state, Hypervisor.KVM);
        ResolvedSpec vm =
                plain.toBuilder().state(StoredState.untrusted(plain.state())).build();
        assertEquals("untrusted:" + plain.state(), vm.state());
        assertEquals(List.of(HostEntry.SAFE_DEFAULTS_LEVEL), HostEntry.levelsFor(vm));

        Roots roots = new Roots();
        roots.add(entry(Kind.BASES.put("a", BaseEntry.of(vm)), Kind.BASES.key("a")));
        BundleSample kept = new BundleSample();
        roots.forEach(store, id -> kept.put(store.chunks.get(id)));
        assertArrayEquals(state, StoredState.of(vm.state(), Hypervisor.KVM).read(kept));
        assertEquals(plain.state(), PackedVm.of(vm, "", false).vm().state());
    }

    @Test
    void rejectsAnOversizedOrInconsistentManifest() throws IOException {
        for (Manifest.Builder manifest : List.of(
                Manifest.builder(StoredState.MAX_BYTES + 1),
                Manifest.builder(10).add(0, 10, store.put(new byte[11])))) {
            StoredState stored =
                    new StoredState(ManifestStore.write(manifest.build(), store).hex(), true);
            assertThrows(IOException.class, () -> stored.read(store));
        }
    }
}
