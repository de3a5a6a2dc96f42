package dev.stardust.vm.state;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.DataChunker;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.driver.Capability;
import java.io.IOException;
import java.lang.ref.Reference;

/**
 * The vCPU and device state of a saved VM in the chunk store. QEMU's state is always a manifest. That of Stardust's own
 * VMM is one chunk if it fits, which every version can read. Otherwise its reference has a prefix, so that an older
 * version rejects it, and does not collect the manifest's chunks as garbage.
 *
 * <p>Another prefix marks an untrusted state: that of a bundle without a trusted signer, or of a VM that has resumed
 * such a state. Only a confined process may load it. As a part of the reference, the mark follows every copy.
 *
 * @param id the id of the chunk or the manifest, in hex
 */
public record StoredState(String id, boolean isManifest) {
    /** A state must fit one frame of the worker protocol. */
    public static final int MAX_BYTES = 15 << 20;

    private static final String MANIFEST_PREFIX = "manifest:";
    private static final String UNTRUSTED_PREFIX = "untrusted:";

    /** Parses the {@code state} of a spec or a base. */
    public static StoredState of(String reference, Hypervisor savedBy) {
        String unmarked = unmarked(reference);
        return hasPrefix(unmarked)
                ? new StoredState(unmarked.substring(MANIFEST_PREFIX.length()), true)
                : new StoredState(unmarked, savedBy.has(Capability.LARGE_STATE));
    }

    /** Returns whether a reference, which may be null, is marked as untrusted. */
    public static boolean isUntrusted(String reference) {
        return reference != null && reference.startsWith(UNTRUSTED_PREFIX);
    }

    /** Returns a reference with the mark of an untrusted state, or null for null. */
    public static String untrusted(String reference) {
        return reference == null || isUntrusted(reference) ? reference : UNTRUSTED_PREFIX + reference;
    }

    /** Returns a reference without that mark, or null for null. */
    public static String unmarked(String reference) {
        return isUntrusted(reference) ? reference.substring(UNTRUSTED_PREFIX.length()) : reference;
    }

    static boolean hasPrefix(String reference) {
        return reference != null && reference.startsWith(MANIFEST_PREFIX);
    }

    /** Fails with REFUSED if a live node could not read this reference, which may be null. */
    public static void requireReadable(String reference, ClusterState clusterState) {
        if (isUntrusted(reference)) {
            clusterState.requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
        }
    }

    /** Stores a state and returns its reference. The state is durable after the sink's next sync. */
    public static String write(byte[] state, Hypervisor savedBy, ChunkSink sink) throws IOException {
        requireSize(state.length);
        NativeBuffer bytes = new NativeBuffer(state.length);
        bytes.buffer().put(0, state);
        boolean alwaysManifest = savedBy.has(Capability.LARGE_STATE);
        if (!alwaysManifest && state.length <= FastCdc.MAX_CHUNK_BYTES) {
            ChunkId id = Blake3.hash(state);
            sink.put(id, bytes.buffer());
            return id.hex();
        }
        try (DataChunker chunker = new DataChunker(sink, FastCdc.DISK, 1)) {
            chunker.data(0, bytes.address(), state.length);
            String root =
                    ManifestStore.write(chunker.finish(state.length), sink).hex();
            return alwaysManifest ? root : MANIFEST_PREFIX + root;
        } finally {
            Reference.reachabilityFence(bytes);
        }
    }

    /** Fetches the state. Blocks. */
    public byte[] read(ChunkSource chunks) throws IOException {
        ChunkId root = ChunkId.ofHex(id);
        if (!isManifest) {
            return chunks.fetch(root);
        }
        Manifest manifest =
                chunks instanceof ChunkTier tier ? ManifestFiles.fetch(tier, root) : ManifestStore.read(root, chunks);
        requireSize(manifest.sizeBytes());
        byte[] state = new byte[(int) manifest.sizeBytes()];
        for (int i = 0; i < manifest.count(); i++) {
            byte[] chunk = chunks.fetch(manifest.id(i));
            if (chunk.length != manifest.length(i)) {
                throw new CorruptChunkException("the saved device state is damaged: chunk " + manifest.id(i) + " has "
                        + chunk.length + " bytes instead of " + manifest.length(i));
            }
            System.arraycopy(chunk, 0, state, (int) manifest.offset(i), chunk.length);
        }
        return state;
    }

    private static void requireSize(long bytes) throws IOException {
        if (bytes > MAX_BYTES) {
            throw new IOException("the saved device state has " + bytes + " bytes, but the limit is " + MAX_BYTES);
        }
    }
}
