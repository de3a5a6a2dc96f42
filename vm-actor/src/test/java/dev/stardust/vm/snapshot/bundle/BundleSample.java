package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;

/** Builds small sample VMs in an in-memory chunk store. */
final class BundleSample implements ChunkSink, ChunkSource {
    static final char[] PASSWORD = "correct horse".toCharArray();

    final Map<ChunkId, byte[]> chunks = new ConcurrentHashMap<>();

    @Override
    public int put(ChunkId id, ByteBuffer raw) {
        byte[] copy = new byte[raw.remaining()];
        raw.get(raw.position(), copy);
        chunks.put(id, copy);
        return copy.length;
    }

    @Override
    public void sync() {}

    @Override
    public byte[] fetch(ChunkId id) throws IOException {
        byte[] chunk = chunks.get(id);
        if (chunk == null) {
            throw new ChunkMissingException(id);
        }
        return chunk;
    }

    ChunkId put(byte[] chunk) {
        ChunkId id = Blake3.hash(chunk);
        chunks.put(id, chunk);
        return id;
    }

    /** Stores content generated from that seed. Half of its chunks are compressible. */
    String content(long seed, int count, int mostBytes) throws IOException {
        Random random = new Random(seed);
        Manifest.Builder all = Manifest.builder((long) count * mostBytes + 4096);
        for (int i = 0; i < count; i++) {
            byte[] chunk = new byte[1 + random.nextInt(mostBytes)];
            if (random.nextBoolean()) {
                random.nextBytes(chunk);
            } else {
                chunk[0] = (byte) random.nextInt();
            }
            all.add((long) i * mostBytes, chunk.length, put(chunk));
        }
        return ManifestStore.write(all.build(), this).hex();
    }

    /** Returns a saved QEMU VM with memory, a disk, a kernel and a secret. */
    ResolvedSpec vm(long seed, int count, int mostBytes) throws IOException {
        StoredFile kernel = new StoredFile(content(seed + 1, 1, mostBytes), 1, "");
        return ResolvedSpec.builder()
                .name("web")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of(new ResolvedSpec.Disk(content(seed, count, mostBytes), false, DiskLimit.NONE)))
                .networks(List.of(new ResolvedSpec.Nic("br0", "02:53:44:00:01:02", 1500, 0, List.of(), "10.0.0.2")))
                .extras(MachineOptions.NONE)
                .base("web-1")
                .memory(content(seed + 2, count, mostBytes))
                .state(content(seed + 3, 1, mostBytes))
                .spread("group")
                .hypervisor(Hypervisor.QEMU)
                .linux(new ImageLinux(kernel, null, null, "/dev/vda", "ext4", "agent", ""))
                .workload(Workload.builder()
                        .command(List.of("serve"))
                        .secrets(Map.of("token", "/etc/token"))
                        .build())
                .build();
    }

    /** Packs a VM of this cluster. */
    void pack(Path file, ResolvedSpec vm, char[] password, SigningKey signer) throws IOException {
        BundleWriter.write(
                file,
                PackedVm.of(vm, "2026-01-02T03:04:05Z", false),
                ids -> ChunkBatch.answer(ChunkBatch.asked(ids), this),
                new BundleWriter.Options(3, password, signer),
                Progress.NONE);
    }
}
