package dev.stardust.vm.actor;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.registry.Entry;
import dev.stardust.cluster.registry.Registry;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.disk.BaseExport;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.worker.RemoteMachine;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The memory that VMs had when they moved away, in {@code moved/VM.LIFE.SORT}: most of it need not be sent when they come back, nor what VMs of the
 * same sort have of it. Nothing is known of these files but what their bytes say, so nobody waits for their syncs. For any thread.
 */
public final class LeftMemories implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LeftMemories.class);
    /** How long one is kept. */
    public static final Duration LIFE = Duration.ofDays(1);

    private static final long LOOK_EVERY_MS = 60_000;
    /** The syncs with which its migration ends would wait for that of a copy. */
    private static final long SYNC_AFTER_MS = 500;

    private static final Duration WRITE_LIMIT = Duration.ofMinutes(1);

    /** A migration is not over before its copy is written. */
    private static final int LARGEST_MIB = 4096;

    /** To copy more of a running VM would take longer than it spares. */
    private static final int LARGEST_RUNNING_MIB = 1024;

    /** They take at most this part of the room that is free. */
    private static final int PART = 10;

    private static final int MOST_OF_OTHERS = 2;

    /** The sort of a VM whose memory is for no other, and that gets none of another's. */
    private static final String ALONE = "alone";

    /** Of the link to a VM's own copy; it ends as the files do that count as guests' memory. */
    private static final String OWN = "own.mem";

    private final Path folder;
    private final Path records;

    private final Registry registry;
    private final Catalog catalog;
    private final LocalVmHost host;
    private final Map<String, CompletableFuture<?>> borrowing = new ConcurrentHashMap<>();
    /** Copies that this process has put on stable storage, with when they were written. */
    private final Map<Path, FileTime> synced = new ConcurrentHashMap<>();
    /** Copies that the workers of other VMs have had, and may write to. */
    private final Set<Path> lent = new HashSet<>();

    private final ScheduledExecutorService tidier = Daemons.one("left-memories");

    /** Those of the host with that data folder. */
    public LeftMemories(Path data, Registry registry, Catalog catalog, LocalVmHost host) {
        this.folder = DataLayout.migrationCache(data);
        this.records = DataLayout.records(data);

        this.registry = registry;
        this.catalog = catalog;
        this.host = host;
        Daemons.every(tidier, LOOK_EVERY_MS, "deleting the memory of VMs that have moved", () -> {
            try {
                tidy();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    /** Tells VMs that start the same system. */
    private static String sort(ResolvedSpec vm) {
        if (vm.strict() || vm.extras().mounts() || hasSecrets(vm)) {
            return ALONE;
        }
        String system = vm.boot().kernel() + "/"
                + (vm.disks().isEmpty() ? "" : vm.disks().get(0).origin());
        return Blake3.hash(system.getBytes(StandardCharsets.UTF_8)).hex();
    }

    /** Their memory stays off the disk, and its hashes, by which a password could be guessed, are not kept. */
    private static boolean hasSecrets(ResolvedSpec vm) {
        return vm.workload() != null && !vm.workload().secrets().isEmpty();
    }

    /** What the name of a VM's file begins with: that of no other VM of its name, before or after it. */
    private String life(String vm) {
        return vm + "."
                + registry.now()
                        .get(Kind.VMS.key(vm))
                        .map(Entry::createRevision)
                        .orElse(0L) + ".";
    }

    /** Keeps that of a machine, if there is room; of one that runs it is of no one moment. Never fails. */
    public CompletionStage<?> keep(ResolvedSpec vm, RemoteMachine machine) {
        Path written = host.folder(vm.name()).resolve("left");
        return host.get(() -> !hasSecrets(vm) && vm.memoryMib() <= LARGEST_MIB && (long) vm.memoryMib() << 20 <= room())
                .thenCompose(fits -> !fits
                        ? CompletableFuture.completedStage(null)
                        : machine.request(BaseExport.OWN, Map.of("folder", written.toString()), WRITE_LIMIT)
                                .thenCompose(done -> host.get(() -> enter(written.resolve(BaseExport.MEMORY), vm))))
                .exceptionally(failure -> {
                    LOG.info("the memory of VM {} is not kept for its way back: {}", vm.name(), Causes.text(failure));
                    return null;
                });
    }

    /** Where nothing has been left for a VM that is to come here, keeps the memory of one of its sort that runs here. Never fails. */
    public CompletionStage<?> borrowFor(ResolvedSpec vm) {
        String sort = sort(vm);
        // VMs of one sort come at once in a drain, and one copy does for all.
        CompletableFuture<?> copy =
                borrowing.computeIfAbsent(sort, first -> borrow(vm).toCompletableFuture());
        return copy.whenComplete((done, failure) -> borrowing.remove(sort, copy));
    }

    private CompletionStage<?> borrow(ResolvedSpec vm) {
        return host.get(() -> lender(vm))
                .thenCompose(lender -> lender.flatMap(spec ->
                                host.machine(spec.name()).<CompletionStage<?>>map(machine -> keep(spec, machine)))
                        .orElseGet(() -> CompletableFuture.completedStage(null))
                        .thenAccept(kept -> {}))
                .exceptionally(failure -> null);
    }

    private Optional<ResolvedSpec> lender(ResolvedSpec vm) throws IOException {
        String sort = sort(vm);
        if (sort.equals(ALONE) || Files.exists(file(vm)) || !ofSort(sort).isEmpty()) {
            return Optional.empty();
        }
        return catalog.now().vms().values().stream()
                .map(VmEntry::spec)
                .filter(other -> host.machine(other.name())
                        .filter(machine -> machine.tag().isEmpty())
                        .isPresent())
                .filter(other ->
                        other.memoryMib() <= LARGEST_RUNNING_MIB && sort(other).equals(sort))
                .findFirst();
    }

    private List<Path> ofSort(String sort) throws IOException {
        return sort.equals(ALONE)
                ? List.of()
                : newestFirst().stream()
                        .filter(file -> file.getFileName().toString().endsWith("." + sort))
                        .limit(MOST_OF_OTHERS)
                        .toList();
    }

    private synchronized Path enter(Path written, ResolvedSpec vm) throws IOException {
        // A worker has made it, and may have made anything.
        if (!Files.isRegularFile(written, LinkOption.NOFOLLOW_LINKS)
                || Files.size(written) != (long) vm.memoryMib() << 20) {
            throw new IOException("its worker wrote something else");
        }
        // Ext4 writes a file out at once that takes the place of another, and syncs of others would wait for that.
        Files.deleteIfExists(file(vm));
        Path kept = Files.move(written, file(vm), StandardCopyOption.ATOMIC_MOVE);
        lent.remove(kept);
        tidy();
        if (canMap(vm)) {
            var unused = tidier.schedule(() -> sync(kept), SYNC_AFTER_MS, TimeUnit.MILLISECONDS);
        }
        return kept;
    }

    /** Where that of a VM is, if one is kept. */
    public Path file(ResolvedSpec vm) {
        return folder.resolve(life(vm.name()) + sort(vm));
    }

    private long room() throws IOException {
        return Files.getFileStore(Files.createDirectories(folder)).getUsableSpace() / PART;
    }

    /**
     * The files that likely have pages of a VM which is to come here: its own of before, else those of others of its sort, and first starts
     * of its kernel. Blocks.
     *
     * @param links takes links to those that may be replaced or deleted meanwhile
     */
    public synchronized List<Path> like(ResolvedSpec vm, Path links) throws IOException {
        Path own = file(vm);
        if (Files.exists(own)) {
            return List.of(Files.createLink(links.resolve(OWN), own));
        }
        List<Path> found = new ArrayList<>();
        for (Path other : ofSort(sort(vm))) {
            lent.add(other);
            found.add(Files.createLink(links.resolve("other-" + found.size()), other));
        }
        if (vm.memory() == null && vm.linux() != null) {
            // Not by a link, through which its worker could write to them. They hold nothing of anybody.
            catalog.now().all(Kind.BOOTS).values().stream()
                    .map(SnapshotEntry::spec)
                    .filter(boot -> boot.linux() != null
                            && boot.linux().kernel().equals(vm.linux().kernel()))
                    .map(host::memoryFile)
                    .filter(file -> file.toFile().setLastModified(System.currentTimeMillis())) // The newest are kept.
                    .findFirst()
                    .ifPresent(found::add);
        }
        return found;
    }

    /**
     * Whether files that {@link #like} gave are the VM's own copy, and its machine may map that as its RAM. If so the copy is kept no more:
     * no other VM's worker is to get at it. Blocks.
     */
    public synchronized boolean giveAsRam(ResolvedSpec vm, List<Path> files) throws IOException {
        Path own = file(vm);
        boolean gives = canMap(vm)
                && files.size() == 1
                && files.get(0).endsWith(OWN)
                && !lent.contains(own)
                && Files.getLastModifiedTime(files.get(0)).equals(synced.get(own))
                && Files.size(files.get(0)) == (long) vm.memoryMib() << 20;
        if (gives) {
            Files.deleteIfExists(own);
        }
        return gives;
    }

    private static boolean canMap(ResolvedSpec vm) {
        return vm.hypervisor() == Hypervisor.KVM
                && vm.memory() == null
                && vm.extras().folders().isEmpty();
    }

    /** Pages that never reached the disk would be lost to a guest that maps them. */
    private void sync(Path copy) {
        try (FileChannel file = FileChannel.open(copy)) {
            FileTime written = Files.getLastModifiedTime(copy);
            file.force(true);
            synced.put(copy, written);
        } catch (IOException e) {
            LOG.debug("{} is not synced: {}", copy, e.toString());
        }
    }

    /** A new name for a folder of links, beside the VM's record: no worker reaches it, and it goes with the VM. */
    public Path desk(ResolvedSpec vm) {
        return records.resolve(vm.name()).resolve("known-" + UUID.randomUUID());
    }

    private List<Path> newestFirst() throws IOException {
        try (Stream<Path> all = Files.list(Files.createDirectories(folder))) {
            return all.sorted(Comparator.comparingLong(
                            (Path file) -> -file.toFile().lastModified()))
                    .toList();
        }
    }

    /** Deletes those that are old, have no room, or are of VMs that were removed. */
    synchronized void tidy() throws IOException {
        synced.keySet().removeIf(Files::notExists);
        lent.removeIf(Files::notExists);
        long room = room();
        for (Path file : newestFirst()) {
            String name = file.getFileName().toString();
            boolean old = Files.getLastModifiedTime(file).toInstant().plus(LIFE).isBefore(Instant.now());
            if (old || Files.size(file) > room || !name.startsWith(life(name.split("\\.", 2)[0]))) {
                Files.delete(file);
            } else {
                room -= Files.size(file);
            }
        }
    }

    /** Looks after them no more. */
    @Override
    public void close() {
        tidier.shutdown();
    }
}
