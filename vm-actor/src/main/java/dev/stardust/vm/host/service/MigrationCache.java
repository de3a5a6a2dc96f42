package dev.stardust.vm.host.service;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmRecords;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.state.SavedState;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.BaseExport;
import dev.stardust.vm.worker.protocol.MemoryLocation;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Page cache for migrations: keeps the memory of VMs that migrated away, in {@code moved/VM.LIFE.SORT}. A later
 * migration to this host skips the pages that it finds there, for the same VM or for one that boots the same system.
 * Pages are matched only by content, so no caller has to wait for these files to be synced. Thread-safe.
 */
public final class MigrationCache implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(MigrationCache.class);
    /** How long a cached memory is kept. */
    public static final Duration LIFE = Duration.ofDays(1);

    private static final long CLEANUP_INTERVAL_MS = 60_000;
    /** Delays the sync of a cached memory, which would slow down the syncs that finish its migration. */
    private static final long SYNC_AFTER_MS = 500;

    /** Copying a larger running VM would take more time than it saves. */
    private static final int LARGEST_RUNNING_MIB = 1024;

    /** The cache uses at most one part in this many of the free disk space. */
    private static final int FREE_SPACE_DIVISOR = 10;

    private static final int SLOW_DISK_MIB_PER_S = 32;
    private static final int MAX_SIMILAR = 2;

    /** Each copy in the background holds memory that the scheduler counts as free. */
    private static final int MAX_COPIES = 2;

    /** The group of a VM that shares no cached memory with other VMs, in either direction. */
    private static final String ALONE = "alone";

    /** Name of the link to a VM's own cached memory. Files with this extension are counted as guest memory. */
    private static final String OWN = "own.mem";

    private static final String PARTIAL = ".partial";

    private final Path directory;
    private final Path records;

    private final KvStore kvStore;

    private final LocalVmHost host;
    private final Map<String, CompletableFuture<?>> borrowing = new ConcurrentHashMap<>();
    /** The copies that are being written, by their temporary file. */
    private final Map<Path, CompletableFuture<?>> copying = new ConcurrentHashMap<>();
    /** The files that this process has synced, with their modification times. */
    private final Map<Path, FileTime> synced = new ConcurrentHashMap<>();
    /** The files that workers of other VMs have had access to, and could still write to. */
    private final Set<Path> lent = new HashSet<>();

    private final Lane cleaner = Background.shared().lane("left-memories");

    /** Opens the cache in that data directory. */
    public MigrationCache(Path data, KvStore kvStore, StateCache stateCache, LocalVmHost host) {
        this.directory = DataLayout.migrationCache(data);
        this.records = DataLayout.records(data);
        this.kvStore = kvStore;
        this.host = host;
        cleaner.every(CLEANUP_INTERVAL_MS, "cleaning the migration page cache", () -> {
            try {
                evict();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    /** Returns a key that is equal for VMs that boot the same system. */
    private static String group(ResolvedSpec vm) {
        if (vm.strict() || vm.extras().mounts() || SaveRestrictions.hasSecretsInRam(vm)) {
            return ALONE;
        }
        String system = vm.boot().kernel() + "/"
                + (vm.disks().isEmpty() ? "" : vm.disks().get(0).origin());
        return Blake3.hash(system.getBytes(StandardCharsets.UTF_8)).hex();
    }

    /** Returns the prefix of the VM's file name. It differs from that of any earlier or later VM with the same name. */
    private String filePrefix(String vm) {
        return vm + "."
                + kvStore.now().get(Kind.VMS.key(vm)).map(Entry::createRevision).orElse(0L) + ".";
    }

    /**
     * Caches a machine's memory if there is enough space and the host is not encrypted.
     * The copy of a running machine is not consistent. Never fails.
     */
    public CompletionStage<?> keep(ResolvedSpec vm, RemoteMachine machine) {
        return ifCacheable(vm, () -> copyInWorker(vm, machine));
    }

    /**
     * Like {@link #keep}, but completes as soon as the machine may be destroyed. The copy is ready at {@link
     * #whenCached}.
     *
     * @param destroyed must complete; the copy waits for it, so that it does not delay the end of the migration
     */
    public CompletionStage<?> keepDeparting(ResolvedSpec vm, RemoteMachine machine, CompletionStage<?> destroyed) {
        return ifCacheable(vm, () -> machine.locateMemory()
                .thenCompose(
                        location -> host.blocking().get(() -> startCopy(vm, machine.workerPid(), location, destroyed)))
                .exceptionally(failure -> {
                    LOG.info("the worker of VM {} must cache its memory itself: {}", vm.name(), Causes.text(failure));
                    return false;
                })
                .thenCompose(started -> started
                        ? CompletableFuture.completedStage(null)
                        : startCopyInWorker(vm, machine).thenAccept(kept -> {})));
    }

    /** Completes when no memory of the VM's group is being copied. Never fails. */
    public CompletionStage<?> whenCached(ResolvedSpec vm) {
        String suffix = "." + group(vm) + PARTIAL;
        return CompletableFuture.allOf(copying.entrySet().stream()
                .filter(copy -> copy.getKey().toString().endsWith(suffix))
                .map(Map.Entry::getValue)
                .toArray(CompletableFuture[]::new));
    }

    /** The memory of a VM with secrets is never cached on disk. Neither are its page hashes, from which a password could be guessed. */
    private CompletionStage<?> ifCacheable(ResolvedSpec vm, Supplier<CompletionStage<?>> copy) {
        return host.blocking()
                .get(() -> Keyring.of(directory).isEmpty()
                        && !SaveRestrictions.hasSecretsInRam(vm)
                        && (long) vm.memoryMib() << 20 <= capacity())
                .thenCompose(fits -> fits ? copy.get().thenAccept(done -> {}) : CompletableFuture.completedStage(null))
                .exceptionally(failure -> {
                    logNotCached(vm, failure);
                    return null;
                });
    }

    private static void logNotCached(ResolvedSpec vm, Throwable failure) {
        LOG.info("cannot cache the memory of VM {} for later migrations: {}", vm.name(), Causes.text(failure));
    }

    private CompletionStage<?> copyInWorker(ResolvedSpec vm, RemoteMachine machine) {
        return export(vm, machine, false).thenCompose(written -> host.blocking().run(() -> add(written, file(vm), vm)));
    }

    /** Returns the file to which the worker writes the pages that differ from the VM's base. */
    private CompletionStage<Path> export(ResolvedSpec vm, RemoteMachine machine, boolean inBackground) {
        Path folder = host.directory(vm.name()).resolve("left");
        return machine.request(
                        BaseExport.OWN,
                        Map.of("folder", folder.toString(), BaseExport.IN_BACKGROUND, inBackground),
                        copyTimeout(vm))
                .thenApply(done -> folder.resolve(BaseExport.MEMORY));
    }

    private static Duration copyTimeout(ResolvedSpec vm) {
        return Duration.ofMinutes(1).plusSeconds(vm.memoryMib() / SLOW_DISK_MIB_PER_S);
    }

    /** Completes before the worker has written the memory, unless too many copies are running. */
    private CompletionStage<?> startCopyInWorker(ResolvedSpec vm, RemoteMachine machine) {
        Path kept = file(vm);
        Path partial = partial(kept);
        CompletableFuture<?> done = new CompletableFuture<>();
        if (copying.size() >= MAX_COPIES || copying.putIfAbsent(partial, done) != null) {
            return copyInWorker(vm, machine);
        }
        CompletionStage<BackgroundExport> started = CompletableFuture.completedStage(machine)
                .thenCompose(departing -> export(vm, departing, true))
                .thenCompose(written -> host.blocking().get(() -> BackgroundExport.take(written, partial)));
        started.thenAcceptAsync(
                        export -> addWhenWritten(export, kept, vm),
                        Background.shared().executor("cache-" + vm.name()))
                .whenComplete((added, failure) -> {
                    copying.remove(partial);
                    done.complete(null);
                });
        return started;
    }

    private void addWhenWritten(BackgroundExport export, Path kept, ResolvedSpec vm) {
        try (export) {
            if (export.await(copyTimeout(vm), () -> isWanted(kept))) {
                addIfWanted(kept, vm);
            }
        } catch (IOException | RuntimeException e) {
            logNotCached(vm, e);
        }
    }

    /** Deleting the temporary file cancels a copy, and so frees the memory. */
    private boolean isWanted(Path kept) {
        return !cleaner.isShutdown() && Files.exists(partial(kept));
    }

    private synchronized void addIfWanted(Path kept, ResolvedSpec vm) throws IOException {
        if (isWanted(kept)) {
            add(partial(kept), kept, vm);
        }
    }

    private static Path partial(Path file) {
        return Path.of(file + PARTIAL);
    }

    /** Returns false if the worker must copy the RAM: it is private, as in a clone, or too many copies are running. */
    private synchronized boolean startCopy(
            ResolvedSpec vm, long workerPid, MemoryLocation location, CompletionStage<?> destroyed) throws IOException {
        int descriptor = location.ranges().get(0).file();
        Path kept = file(vm); // The name may belong to another VM by the end of the copy.
        Path partial = partial(kept);
        if (descriptor < 0 || copying.size() >= MAX_COPIES || copying.containsKey(partial)) {
            return false;
        }
        evict();
        DepartedRam ram = DepartedRam.open(workerPid, descriptor, (long) vm.mappedMib() << 20);
        try {
            Files.createFile(partial);
        } catch (IOException e) {
            ram.close();
            throw e;
        }
        CompletableFuture<?> done = new CompletableFuture<>();
        copying.put(partial, done);
        destroyed.thenRunAsync(
                () -> {
                    copy(ram, kept, vm);
                    copying.remove(partial);
                    done.complete(null);
                },
                Background.shared().executor("cache-" + vm.name()));
        return true;
    }

    private void copy(DepartedRam ram, Path kept, ResolvedSpec vm) {
        try (ram;
                NativeFile target = NativeFile.openWrite(partial(kept))) {
            ram.copyTo(target, () -> isWanted(kept));
            addIfWanted(kept, vm);
        } catch (IOException | RuntimeException e) {
            logNotCached(vm, e);
        }
    }

    /**
     * If nothing is cached for an incoming VM, caches the memory of a local running VM that boots the same system.
     * Never fails.
     */
    public CompletionStage<?> borrowFor(ResolvedSpec vm) {
        String sort = group(vm);
        // A drain sends many similar VMs at once, and one copy serves them all.
        return whenCached(vm).thenCompose(cached -> {
            CompletableFuture<?> copy =
                    borrowing.computeIfAbsent(sort, first -> borrow(vm).toCompletableFuture());
            return copy.whenComplete((done, failure) -> borrowing.remove(sort, copy));
        });
    }

    private CompletionStage<?> borrow(ResolvedSpec vm) {
        return host.blocking()
                .get(() -> lender(vm))
                .thenCompose(lender -> lender.flatMap(spec ->
                                host.machine(spec.name()).<CompletionStage<?>>map(machine -> keep(spec, machine)))
                        .orElseGet(() -> CompletableFuture.completedStage(null))
                        .thenAccept(kept -> {}))
                .exceptionally(failure -> null);
    }

    private Optional<ResolvedSpec> lender(ResolvedSpec vm) throws IOException {
        String sort = group(vm);
        if (sort.equals(ALONE) || Files.exists(file(vm)) || !filesOfGroup(sort).isEmpty()) {
            return Optional.empty();
        }
        // Only the host's records have the hardware, which determines the size of the memory file.
        return new VmRecords(records)
                .all().values().stream()
                        .map(VmRecord::spec)
                        .filter(other -> host.machine(other.name())
                                .filter(machine -> machine.tag().isEmpty())
                                .isPresent())
                        .filter(other -> other.memoryMib() <= LARGEST_RUNNING_MIB
                                && group(other).equals(sort))
                        .findFirst();
    }

    private List<Path> filesOfGroup(String sort) throws IOException {
        return sort.equals(ALONE)
                ? List.of()
                : newestFirst().stream()
                        .filter(file -> file.getFileName().toString().endsWith("." + sort))
                        .limit(MAX_SIMILAR)
                        .toList();
    }

    private synchronized void add(Path written, Path kept, ResolvedSpec vm) throws IOException {
        // The worker that wrote the file is not trusted.
        if (!Files.isRegularFile(written, LinkOption.NOFOLLOW_LINKS)
                || Files.size(written) != (long) vm.mappedMib() << 20) {
            throw new IOException("the worker wrote a memory file of the wrong type or size");
        }
        // Ext4 flushes a file at once when it replaces another, which would delay other syncs.
        Files.deleteIfExists(kept);
        AtomicWrite.to(kept).publish(written);
        lent.remove(kept);
        evict();
        if (canMap(vm)) {
            cleaner.after(SYNC_AFTER_MS, () -> sync(kept));
        }
    }

    /** Returns the path of the VM's cached memory, which may not exist. */
    public Path file(ResolvedSpec vm) {
        return directory.resolve(filePrefix(vm.name()) + group(vm));
    }

    private long capacity() throws IOException {
        return Files.getFileStore(Files.createDirectories(directory)).getUsableSpace() / FREE_SPACE_DIVISOR;
    }

    /**
     * Returns the files that probably contain pages of an incoming VM. These are its own cached memory, or else the
     * memory of similar VMs. Blocks.
     *
     * @param links directory for hard links to the files that may be replaced or deleted in the meantime
     */
    public synchronized List<Path> like(ResolvedSpec vm, Path links) throws IOException {
        Path own = file(vm);
        if (Files.exists(own)) {
            return List.of(Files.createLink(links.resolve(OWN), own));
        }
        List<Path> found = new ArrayList<>();
        for (Path other : filesOfGroup(group(vm))) {
            lent.add(other);
            found.add(Files.createLink(links.resolve("other-" + found.size()), other));
        }
        return found;
    }

    /**
     * Returns whether the files from {@link #like} are the VM's own cached memory and its machine may map that as RAM.
     * If so, the file leaves the cache, so that no other VM's worker can reach it. Blocks.
     */
    public synchronized boolean giveAsRam(ResolvedSpec vm, List<Path> files) throws IOException {
        Path own = file(vm);
        boolean gives = canMap(vm)
                && files.size() == 1
                && files.get(0).endsWith(OWN)
                && !lent.contains(own)
                && Files.getLastModifiedTime(files.get(0)).equals(synced.get(own))
                && Files.size(files.get(0)) == (long) vm.mappedMib() << 20;
        if (gives) {
            Files.deleteIfExists(own);
        }
        return gives;
    }

    private static boolean canMap(ResolvedSpec vm) {
        return vm.hypervisor().has(Capability.REUSE_MEMORY)
                && SavedState.of(vm).isEmpty()
                && vm.extras().folders().isEmpty();
    }

    /** A guest that maps the file would lose any page that never reached the disk. */
    private void sync(Path copy) {
        try (FileChannel file = FileChannel.open(copy)) {
            FileTime written = Files.getLastModifiedTime(copy);
            file.force(true);
            synced.put(copy, written);
        } catch (IOException e) {
            LOG.debug("cannot sync {}: {}", copy, e.toString());
        }
    }

    /**
     * Returns a new path for a directory of links. It is next to the VM's record, so no worker can reach it and it is
     * deleted with the VM.
     */
    public Path newLinkDirectory(ResolvedSpec vm) {
        return records.resolve(vm.name()).resolve("known-" + UUID.randomUUID());
    }

    private List<Path> newestFirst() throws IOException {
        try (Stream<Path> all = Files.list(Files.createDirectories(directory))) {
            // Each time is read once, because a file may be written during the sort.
            return all.map(file -> Map.entry(file, -file.toFile().lastModified()))
                    .sorted(Map.Entry.comparingByValue())
                    .map(Map.Entry::getKey)
                    .toList();
        }
    }

    /** Deletes the files that have expired, exceed the space limit, or belong to removed VMs. */
    synchronized void evict() throws IOException {
        synced.keySet().removeIf(Files::notExists);
        lent.removeIf(Files::notExists);
        long room = capacity();
        for (Path file : newestFirst()) {
            String name = file.getFileName().toString();
            boolean old = Files.getLastModifiedTime(file).toInstant().plus(LIFE).isBefore(Instant.now());
            long bytes = dataBytes(file);
            boolean abandoned = name.endsWith(PARTIAL) && !copying.containsKey(file);
            if (old || abandoned || bytes > room || !name.startsWith(filePrefix(name.split("\\.", 2)[0]))) {
                Files.delete(file);
            } else {
                room -= bytes;
            }
        }
    }

    /** Deletes all cached memories, which frees their page cache. */
    public synchronized void clear() throws IOException {
        for (Path file : newestFirst()) {
            Files.delete(file);
        }
    }

    /** Excludes holes, such as the VM's unused memory headroom. */
    private static long dataBytes(Path path) throws IOException {
        try (NativeFile file = NativeFile.openRead(path)) {
            return file.dataBytes();
        }
    }

    /** Stops the periodic cleanup, and cancels the copies. */
    @Override
    public synchronized void close() {
        cleaner.shutdown();
    }
}
