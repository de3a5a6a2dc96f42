package dev.stardust.vm.memory.persistent;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.save.BootState;
import dev.stardust.vm.worker.save.MemoryOps;
import dev.stardust.vm.worker.save.RejectedSaveException;
import dev.stardust.vm.worker.save.SaveFormat;
import dev.stardust.vm.worker.save.SaveReader;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.function.UnaryOperator;

/**
 * The services of a node that persistent memory uses. Methods block.
 *
 * @param id the host's id
 * @param data its data directory
 */
public record MemoryHost(
        String id,
        Path data,
        StateCache stateCache,
        ChunkNode chunks,
        KeyWrapper keys,
        EventLog events,
        SaveDirectories directories) {

    /** The {@link StoredSave#approved} of regions that an unverified kernel wrote. It matches no boot configuration. */
    static final String UNVERIFIED = "unverified";

    Path directory(ResolvedSpec vm) {
        return DataLayout.memories(data).resolve(vm.name());
    }

    Path file(ResolvedSpec vm) throws IOException {
        return SaveDirectories.file(data, vm.name());
    }

    byte[] key(MemoryEntry entry) throws IOException {
        return keys.unwrap(entry.key(), entry.vmId());
    }

    static MemoryOps.Report ask(RemoteMachine machine, String operation, Object arguments) {
        return WorkerCodec.fromTree(
                machine.requestLong(operation, arguments).toCompletableFuture().join(), MemoryOps.Report.class);
    }

    /** Changes a VM's entry, which is null at first. Only the host that the VM is placed on can do so. */
    MemoryEntry update(ResolvedSpec vm, UnaryOperator<MemoryEntry> change) {
        String name = vm.name();
        return stateCache
                .change("recording the persistent memory of VM " + name, state -> {
                    if (!state.placed(name).host().equals(id)
                            || !state.vms().get(name).spec().isSameVm(vm)) {
                        throw new ClusterException(ErrorCode.CONFLICT, "VM " + name + " is not assigned to this host");
                    }
                    MemoryEntry before = MemoryEntry.of(state, vm).orElse(null);
                    MemoryEntry changed = change.apply(before);
                    return new Change<>(
                            List.of(state.unchanged(Kind.PLACEMENTS, name), state.unchanged(Kind.MEMORIES, name)),
                            Objects.equals(before, changed) ? List.of() : List.of(Kind.MEMORIES.put(name, changed)),
                            changed);
                })
                .toCompletableFuture()
                .join();
    }

    /** Runs work during which garbage collection frees nothing. */
    <T> T holdingChunks(Work<T> work) throws IOException {
        WriterLease lease = chunks.store().lease();
        try (lease) {
            return work.get();
        }
    }

    /** Blocking work with a result. */
    interface Work<T> {
        T get() throws IOException;
    }

    /**
     * Copies the VM's last save to the chunk store.
     *
     * @throws RejectedSaveException if the file has no save of at least {@code minimum}
     */
    StoredSave store(ResolvedSpec vm, MemoryEntry entry, long minimum, ChunkSink sink) throws IOException {
        try (NativeFile file = NativeFile.openRead(file(vm))) {
            return store(file, entry, minimum, 0, sink);
        }
    }

    /** {@code snapshotBytes} is the length of a snapshot's save in the file, or 0 for the VM's own last save. */
    StoredSave store(NativeFile file, MemoryEntry entry, long minimum, long snapshotBytes, ChunkSink sink)
            throws IOException {
        try (SaveReader reader = new SaveReader(file, SaveFormat.fileKey(key(entry), file))) {
            SaveReader.Save save =
                    snapshotBytes == 0 ? reader.last(minimum, false) : reader.last(minimum, true, snapshotBytes);
            if (snapshotBytes != 0 && save.length() != snapshotBytes) {
                throw new RejectedSaveException("the save file of the persistent memory was modified");
            }
            String manifest = saves().write(file, save.length(), entry.replica(), sink);
            return new StoredSave(
                    manifest,
                    wrappedKey(entry, file, manifest),
                    save.commit().sequence(),
                    save.commit().boot().kind() == BootState.Kind.WITHHELD ? UNVERIFIED : entry.approved());
        }
    }

    /** Copies the VM's last save. If there is none, copies the file as it is, so that the copy is rejected like the file. */
    StoredSave storeAnyway(ResolvedSpec vm, MemoryEntry entry, long minimum, ChunkSink sink) throws IOException {
        try {
            return store(vm, entry, minimum, sink);
        } catch (RejectedSaveException e) {
            try (NativeFile file = NativeFile.openRead(file(vm))) {
                String manifest = saves().write(file, file.size(), null, sink);
                return new StoredSave(manifest, wrappedKey(entry, file, manifest), minimum, entry.approved());
            }
        }
    }

    private String wrappedKey(MemoryEntry entry, NativeFile file, String manifest) throws IOException {
        return keys.wrap(SaveFormat.fileKey(key(entry), file), manifest);
    }

    private StoredSaves saves() {
        return new StoredSaves(chunks.tier(), keys, DataLayout.temporary(data));
    }
}
