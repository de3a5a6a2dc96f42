package dev.stardust.vm.memory.persistent;

import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.worker.save.SaveFormat;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps each VM's saves on the configured device. Their path is always {@code memories/NAME}, which is a link if they
 * are outside the data directory. A worker's sandbox is bound to the directory itself, so saves move only while their
 * VM has no machine. Thread-safe; methods block.
 */
public final class SaveDirectories implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SaveDirectories.class);
    private static final int VM_LOCKS = 64;

    private final Path memories;

    /** Null if saves belong in the data directory. */
    private final Path device;

    private final Object[] vmLocks =
            Stream.generate(Object::new).limit(VM_LOCKS).toArray();

    /** The VMs whose directory a worker or an incoming move may be writing to. */
    private final Set<String> used = ConcurrentHashMap.newKeySet();

    /** Why the last move of a VM's saves has failed. */
    private final Map<String, String> failures = new ConcurrentHashMap<>();

    private final Lane mover = Background.shared().lane("save-mover");
    private volatile Predicate<String> hasMachine = vm -> true;
    private volatile boolean closed;

    /**
     * The state of the directory that receives the saves.
     *
     * @param problem empty if it is healthy and has all saves
     */
    public record Status(Path location, long usedBytes, long capacityBytes, String problem) {}

    private SaveDirectories(Path memories, Path device) {
        this.memories = memories;
        this.device = device;
    }

    /**
     * Opens the saves of a starting node. Fails if a device is missing or unusable.
     *
     * @param parent the value of {@code --saves-dir}, or null
     */
    public static SaveDirectories open(Path data, Path parent) throws IOException {
        SaveMove.removeLeftovers(DataLayout.memories(data));
        return new SaveDirectories(DataLayout.memories(data), SaveDevice.attach(data, parent));
    }

    /** Starts to move the saves that are in another place. Those of a VM with a machine move at its next start. */
    public void start(Predicate<String> vmHasMachine) throws IOException {
        hasMachine = vmHasMachine;
        for (String vm : misplaced()) {
            if (!vmHasMachine.test(vm)) {
                mover.execute(() -> moveIfUnused(vm));
            }
        }
    }

    private void moveIfUnused(String vm) {
        synchronized (lock(vm)) {
            if (!used.contains(vm)) {
                move(vm);
            }
        }
    }

    private Object lock(String vm) {
        return vmLocks[Math.floorMod(vm.hashCode(), VM_LOCKS)];
    }

    private List<String> misplaced() throws IOException {
        return SaveDevice.vms(memories).stream()
                .map(entry -> entry.getFileName().toString())
                .filter(this::isMisplaced)
                .toList();
    }

    private boolean isMisplaced(String vm) {
        Path entry = memories.resolve(vm);
        try {
            return Files.isSymbolicLink(entry)
                    ? device == null || !Files.readSymbolicLink(entry).equals(device.resolve(vm))
                    : device != null && Files.exists(entry);
        } catch (IOException deleted) {
            return false;
        }
    }

    /** A failure leaves the saves usable where they are. */
    private void move(String vm) {
        if (closed || !isMisplaced(vm) || hasMachine.test(vm)) {
            return;
        }
        try {
            SaveDevice.requireMounted(memories.resolve(vm));
            requireDevice();
            new SaveMove(memories.resolve(vm)).to(device == null ? null : device.resolve(vm), () -> closed);
            failures.remove(vm);
            LOG.info("moved the saves of VM {} to {}", vm, location());
        } catch (IOException | RuntimeException e) {
            failures.put(vm, Causes.text(e));
            LOG.warn("cannot move the saves of VM {} to {}: {}", vm, location(), Causes.text(e));
        }
    }

    private void requireDevice() throws IOException {
        if (device != null && !Files.isDirectory(device)) {
            throw new IOException("the directory " + device + " for the saves of persistent memory is missing: mount"
                    + " its device, or restart the node with another --saves-dir");
        }
    }

    /** Returns the directory that receives the saves, if it is outside the data directory. Fails if it is missing. */
    public Optional<Path> device() throws IOException {
        requireDevice();
        return Optional.ofNullable(device);
    }

    private Path location() {
        return device == null ? memories : device;
    }

    /** Creates a VM's directory, or moves it to the configured device. Call it before anything writes there. */
    public void prepare(String vm) throws IOException {
        synchronized (lock(vm)) {
            used.add(vm);
            Path entry = memories.resolve(vm);
            SaveDevice.requireMounted(entry);
            if (device != null && !Files.exists(entry, LinkOption.NOFOLLOW_LINKS)) {
                requireDevice();
                Files.createSymbolicLink(entry, device.resolve(vm));
                NativeFile.syncDirectory(memories);
            }
            move(vm);
            DurableDirectory.create(
                    Files.isSymbolicLink(entry) ? entry.resolveSibling(Files.readSymbolicLink(entry)) : entry);
        }
    }

    /** Returns a VM's save file, which need not exist. Fails if its device is missing, so that it never seems lost. */
    public static Path file(Path data, String vm) throws IOException {
        Path entry = DataLayout.memories(data).resolve(vm);
        SaveDevice.requireMounted(entry);
        return entry.resolve(SaveFormat.FILE);
    }

    /** Returns the size of a VM's saves. */
    public static long bytes(Path data, String vm) throws IOException {
        return SaveMove.bytes(file(data, vm).getParent());
    }

    /** Deletes a VM's saves. Fails if their device is missing, because they would stay there. */
    public void delete(String vm) throws IOException {
        if (!used.contains(vm) && !Files.exists(memories.resolve(vm), LinkOption.NOFOLLOW_LINKS)) {
            return; // Most VMs have no saves, and must not wait for a move that shares their lock.
        }
        synchronized (lock(vm)) {
            SaveDevice.requireMounted(memories.resolve(vm));
            SaveMove.delete(memories.resolve(vm));
            used.remove(vm);
            failures.remove(vm);
        }
    }

    /** Returns the state of the saves, unless they belong in the data directory and are all there. */
    public Optional<Status> status() {
        long usedBytes = 0;
        String problem;
        try {
            List<String> elsewhere = misplaced();
            if (device == null && elsewhere.isEmpty()) {
                return Optional.empty();
            }
            requireDevice();
            for (Path directory : SaveDevice.vms(location())) {
                usedBytes += Files.isSymbolicLink(directory) ? 0 : bytesIfPresent(directory);
            }
            problem = problem(elsewhere);
        } catch (IOException e) {
            problem = Causes.text(e);
        }
        return Optional.of(new Status(location(), usedBytes, location().toFile().getTotalSpace(), problem));
    }

    private static long bytesIfPresent(Path directory) throws IOException {
        try {
            return SaveMove.bytes(directory);
        } catch (NoSuchFileException deleted) {
            return 0;
        }
    }

    private String problem(List<String> elsewhere) {
        for (String vm : elsewhere) {
            String failure = failures.get(vm);
            if (failure != null) {
                return "cannot move the saves of VM " + vm + " here: " + failure + ". Its next start tries again";
            }
        }
        if (FreeSpaceReserve.missing(location(), 0) > 0) {
            return "the device is almost full, so saves may fail. Free space there, or migrate VMs to another host";
        }
        return elsewhere.isEmpty()
                ? ""
                : "the saves of " + String.join(", ", elsewhere)
                        + " have not moved here yet. A running VM's saves move at its next start";
    }

    /** Cancels the moves, and waits for them. */
    @Override
    public void close() {
        closed = true;
        mover.shutdown();
        for (Object lock : vmLocks) {
            synchronized (lock) {
                // A move holds its lock until it has cleaned up.
            }
        }
    }
}
