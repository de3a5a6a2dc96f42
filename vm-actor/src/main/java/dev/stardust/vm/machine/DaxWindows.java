package dev.stardust.vm.machine;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.vm.boot.LayerFiles;
import dev.stardust.vm.boot.LayerParts;
import dev.stardust.vm.memory.persistent.PersistentDevice;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.spec.driver.DaxWindow;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.agrona.BitUtil;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Decides which VMs map their image layers, and prepares their DAX windows. Thread-safe; methods block. */
public final class DaxWindows implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DaxWindows.class);
    private static final long GIB = 1L << 30;
    private static final int MIN_ROUNDED_MIB = 64;

    /** How long a VM waits for a few missing chunks before it loads them lazily, and before it starts without DAX. */
    private static final int LAZY_PATIENCE_S = 2;

    private static final int FALLBACK_PATIENCE_S = 30;

    private final LayerFiles files;
    private final VmDirectories directories;
    private final ChunkTier chunks;
    private final LazyMemoryLoader lazyMemory;
    private final LazyWindows lazy;
    private final WindowReads reads;

    DaxWindows(HostDisks disks, ChunkTier chunks, LazyMemoryLoader lazyMemory, Workers workers) {
        this.files = disks.layerFiles();
        this.directories = disks.directories();
        this.chunks = chunks;
        this.lazyMemory = lazyMemory;
        lazy = new LazyWindows(files, chunks, workers);
        reads = new WindowReads(disks.prefetchLists(), chunks, workers);
    }

    /** Returns the size of a VM's window, or 0 if it has none. */
    public static long sizeBytes(ResolvedSpec vm) {
        return vm.extras().hardware() == null
                ? 0
                : (long) vm.extras().hardware().windowMib() << 20;
    }

    /**
     * Adds a window to the new hardware of a VM that is about to boot, if the VM can have one.
     *
     * @param rounded whether to round the size up, so that images of similar sizes get equal machines
     */
    public ResolvedSpec assign(ResolvedSpec vm, boolean rounded) {
        Hardware hardware = vm.extras().hardware();
        if (hardware == null || !StartSource.of(vm).isColdBoot() || !vm.linux().layered()) {
            return vm;
        }
        String reason;
        try {
            LayerParts layers = files.parts(root(vm));
            reason = obstacle(vm, layers);
            if (reason == null) {
                int mib = (int) (layers.sizeBytes() >> 20);
                return vm.withHardware(hardware.withWindowMib(rounded ? roundedMib(mib, hardware) : mib));
            }
        } catch (IOException e) {
            reason = e.getMessage();
        }
        LOG.info("VM {} reads its image layers from its disk, without DAX: {}", vm.name(), reason);
        return vm;
    }

    static int roundedMib(int layersMib, Hardware hardware) {
        int power = BitUtil.findNextPositivePowerOfTwo(Math.max(MIN_ROUNDED_MIB, layersMib));
        long limit = hardware.maxWindowMib();
        return (int) Math.max(layersMib, Math.min(power, limit));
    }

    private String obstacle(ResolvedSpec vm, LayerParts layers) throws IOException {
        if (vm.strict()) {
            return "it is strictly isolated, and shared pages are a side channel";
        }
        if (vm.hasSecureBoot()) {
            return "it uses Secure Boot, and reads of mapped files are not verified";
        }
        if (!vm.extras().folders().isEmpty()) {
            return "it has host directories, and virtiofsd cannot read mapped layers";
        }
        if (layers.sizeBytes() >> 20 > vm.extras().hardware().maxWindowMib()) {
            return "it has too little memory for the page structures of " + (layers.sizeBytes() >> 20)
                    + " MiB of layers";
        }
        if (!files.ensureSpace(layers)) {
            return "the host has too little free space for the layer files";
        }
        return !lazyMemory.isEnabled() && !fetchFew(layers, FALLBACK_PATIENCE_S)
                ? "the layers are not on this host yet, and it cannot load memory lazily"
                : null;
    }

    /** Fetches the missing chunks of the files if they are few. Returns false if there are more, or if their source stalls. */
    private boolean fetchFew(LayerParts layers, int patienceS) throws IOException {
        Manifest extents = layers.extents(files.incomplete(layers));
        Set<ChunkId> missing = new HashSet<>();
        long bytes = 0;
        for (int i = 0; i < extents.count(); i++) {
            if (!chunks.has(extents.id(i)) && missing.add(extents.id(i))) {
                bytes += extents.length(i);
            }
            if (bytes > lazyMemory.maxAwaitedLayerBytes()) {
                return false;
            }
        }
        return missing.isEmpty()
                || chunks.bring(missing)
                        .handle((report, failure) -> failure == null)
                        .toCompletableFuture()
                        .completeOnTimeout(false, patienceS, TimeUnit.SECONDS)
                        .join();
    }

    /** Prepares the files of a VM's window, after its disks. Returns null if the VM has no window. */
    public DaxWindow prepare(ResolvedSpec vm, boolean mayLoadLazily) throws IOException {
        if (sizeBytes(vm) == 0) {
            return null;
        }
        LayerParts layers = layers(vm);
        Path directory = directories.of(vm.name());
        files.reserve(layers, directory);
        Optional<Path> here = mayLoadLazily && lazyMemory.isEnabled() && !fetchFew(layers, LAZY_PATIENCE_S)
                ? lazy.begin(layers, directory)
                : Optional.empty();
        if (here.isEmpty()) {
            files.fill(layers);
        }
        DaxWindow window = window(vm, layers, here.map(Path::toString).orElse(null));
        reads.record(vm.name(), root(vm), window);
        return window;
    }

    /** Completes the files of a running VM, so that another worker can map them. */
    public void complete(ResolvedSpec vm) throws IOException {
        if (sizeBytes(vm) > 0) {
            files.prepare(root(vm), directories.of(vm.name()));
        }
    }

    /** Describes the window as it is after {@link #complete}. Returns null if the VM has no window. */
    public DaxWindow describe(ResolvedSpec vm) throws IOException {
        return sizeBytes(vm) == 0 ? null : window(vm, layers(vm), null);
    }

    private DaxWindow window(ResolvedSpec vm, LayerParts layers, String here) {
        List<DaxWindow.Part> parts = layers.parts().stream()
                .map(part -> new DaxWindow.Part(
                        part.offset(),
                        part.extents().sizeBytes(),
                        files.file(part).toString()))
                .toList();
        return new DaxWindow(BitUtil.align(endOfMemory(vm), GIB), sizeBytes(vm), parts, here);
    }

    /** Saved states depend on the window's address. */
    private static long endOfMemory(ResolvedSpec vm) {
        if (vm.extras().persistentMemory() != null) {
            PersistentDevice persistent = PersistentDevice.of(vm);
            return persistent.guestAddress() + persistent.sizeBytes();
        }
        Hardware hardware = vm.extras().hardware();
        return hardware.layout()
                .regionAddress(hardware.bootMemoryMib(), hardware.layout().sockets());
    }

    private LayerParts layers(ResolvedSpec vm) throws IOException {
        LayerParts layers = files.parts(root(vm));
        if (layers.sizeBytes() > sizeBytes(vm)) {
            throw new IOException("the layers on the root disk of VM " + vm.name()
                    + " do not match its saved memory. Restore an earlier snapshot");
        }
        return layers;
    }

    private static ChunkId root(ResolvedSpec vm) {
        return ChunkId.ofHex(vm.disks().get(0).manifest());
    }

    /** Returns whether the mappings of a VM's window still change, because it is loaded lazily. */
    public boolean isLoading(String vm) {
        return lazy.isLoading(directories.of(vm));
    }

    /** Resumes lazy loading for a VM that kept running while its node was down. */
    public void resume(ResolvedSpec vm) throws IOException {
        Path directory = directories.of(vm.name());
        if (sizeBytes(vm) > 0 && LazyWindows.isLazy(directory)) {
            lazy.resume(layers(vm), directory);
        }
    }

    /** Notes that a VM no longer has a machine. */
    public void release(String vm) throws IOException {
        lazy.release(directories.of(vm));
    }

    @Override
    public void close() {
        lazy.close();
    }
}
