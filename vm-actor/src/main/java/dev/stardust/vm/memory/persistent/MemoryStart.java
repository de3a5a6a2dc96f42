package dev.stardust.vm.memory.persistent;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.cluster.kv.KvException;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.vm.boot.secure.BootVerifier;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.save.BootState;
import dev.stardust.vm.worker.save.Commit;
import dev.stardust.vm.worker.save.MemoryOps;
import dev.stardust.vm.worker.save.RejectedSaveException;
import dev.stardust.vm.worker.save.SaveFormat;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/**
 * One start of a VM with persistent memory. The constructor obtains what the start may have to wait for, and {@link
 * #open} fills the new machine. The guest runs only after the cluster has recorded the start, so from then on every
 * save of an earlier run counts as outdated. Methods block.
 */
final class MemoryStart {
    /** The upper half of a sequence number counts the starts, and the lower half the saves since. */
    static final int RUN_SHIFT = 32;

    private static final BootState OUTDATED = new BootState(
            BootState.Kind.UNCLEAN,
            "the regions are as old as the VM's disks, because the newer saves stayed on its previous host");
    private static final long MAJORITY_TIMEOUT_S = 3;
    private static final String WITHHELD_PREFIX = BootState.Kind.WITHHELD.label() + "-";

    private final MemoryHost host;
    private final ResolvedSpec vm;
    private final PersistentMemory settings;
    private final byte[] key;
    private final long minimum;
    private MemoryEntry entry;

    /** A save file for which the cluster state had no key, or null. */
    private Path keyless;

    /** {@code lastSeen} is the newest save that this node knows of, which the cluster may not have recorded. */
    MemoryStart(MemoryHost host, ResolvedSpec vm, long lastSeen) throws IOException {
        this.host = host;
        this.vm = vm;
        settings = vm.extras().persistentMemory();
        ClusterState clusterState = withMajority(() -> host.stateCache()
                .current()
                .toCompletableFuture()
                .copy()
                .orTimeout(MAJORITY_TIMEOUT_S, TimeUnit.SECONDS)
                .join());
        try {
            entry = MemoryEntry.of(clusterState, vm).orElse(null);
            if (entry == null) {
                MemoryEntry first = new MemoryEntry(
                        vm.id(),
                        host.keys().wrap(SaveFormat.newKey(), vm.id()),
                        null,
                        null,
                        null,
                        null,
                        settings.content() == null ? null : settings.content().approved(),
                        Map.of());
                if (Files.exists(host.file(vm))) {
                    // The cluster state was recovered from a backup that is older than the VM.
                    keyless = Files.move(
                            host.file(vm), host.directory(vm).resolve("keyless-" + System.currentTimeMillis()));
                }
                update(known -> known == null ? first : known);
            }
            key = host.key(entry);
        } catch (KeyWrapper.UnavailableException e) {
            throw new StartDeferredException("the key of its persistent memory", e);
        }
        minimum = Math.max(entry.sequence(), lastSeen);
    }

    private static <T> T withMajority(Supplier<T> request) {
        try {
            return request.get();
        } catch (CompletionException e) {
            if (Causes.of(e) instanceof TimeoutException || Causes.of(e) instanceof KvException) {
                throw new StartDeferredException(
                        "a majority of the cluster, which knows the last save of its persistent memory", e);
            }
            throw e;
        }
    }

    private void update(UnaryOperator<MemoryEntry> change) {
        entry = withMajority(() -> host.update(vm, change));
    }

    /** Returns why this boot must not receive the regions. The first boot with Secure Boot approves its configuration. */
    Optional<String> verify(BootVerifier verifier) {
        String configuration = BootVerifier.configuration(vm);
        if (entry.approved() == null && configuration != null) {
            update(known -> known.withApproved(configuration));
        }
        Optional<String> untrusted;
        try {
            untrusted = settings.secureBoot() ? verifier.check(vm) : Optional.empty();
        } catch (IOException e) {
            throw new StartDeferredException("the files that Secure Boot verifies", e);
        }
        if (untrusted.isPresent() || Objects.equals(entry.approved(), configuration)) {
            return untrusted;
        }
        return Optional.of((settings.secureBoot()
                        ? "the initrd or the kernel command line is not the approved one"
                        : "Secure Boot was turned off")
                + ". If that is intended, run 'stardust secure-boot approve " + vm.name() + "' and restart the VM");
    }

    /** Replaces the regions. An approval is never dropped, because the next start would then approve itself. */
    void replace(StoredSave content) {
        update(known -> known.withNext(content)
                .withApproved(content.approved() == null ? known.approved() : content.approved()));
    }

    /** Prepares the target machine of a migration. */
    void expect(RemoteMachine machine) {
        ask(machine, MemoryOps.Source.MIGRATION, null, minimum, null);
    }

    /** Loads the regions that belong to the saved RAM which the machine resumes. */
    Commit resume(RemoteMachine machine) throws IOException {
        if (settings.content() == null || !settings.content().exists()) {
            throw new RejectedSaveException("the snapshot has no persistent memory");
        }
        if (MemoryHost.UNVERIFIED.equals(settings.content().approved())) {
            throw new RejectedSaveException("the snapshot was taken after a boot that Secure Boot had not verified");
        }
        return run(machine, new SaveSource.Stored(settings.content()));
    }

    /** Loads the regions for a boot. If they are withheld or rejected, keeps them as a checkpoint and loads none. */
    Commit open(RemoteMachine machine, Optional<String> withheld) throws IOException {
        SaveSource source = SaveSource.of(entry, settings.content(), host.id(), Files.exists(host.file(vm)));
        if (withheld.isPresent()) {
            return runWithout(machine, source, new BootState(BootState.Kind.WITHHELD, withheld.get()));
        }
        if (keyless != null) {
            source = new SaveSource.Empty(new BootState(
                    BootState.Kind.REJECTED, "the cluster state has no key for the save, which is kept as " + keyless));
        }
        if (source instanceof SaveSource.Empty empty && empty.state().kind() == BootState.Kind.REJECTED) {
            return runWithout(machine, source, empty.state());
        }
        try {
            return run(machine, source);
        } catch (RejectedSaveException e) {
            return runWithout(machine, source, new BootState(BootState.Kind.REJECTED, e.getMessage()));
        }
    }

    private Commit runWithout(RemoteMachine machine, SaveSource source, BootState why) throws IOException {
        String kept = host.holdingChunks(() -> {
            StoredSave save = source instanceof SaveSource.Stored stored
                    ? stored.save()
                    : source instanceof SaveSource.Local
                            ? host.storeAnyway(vm, entry, minimum, host.chunks().tier())
                            : StoredSave.EMPTY;
            StoredSave fallback = entry.next() == null ? entry.replica() : replacedSave();
            update(known -> {
                MemoryEntry with = keeping(
                        keeping(known, save, why),
                        fallback,
                        new BootState(
                                why.kind(),
                                "the regions before a save that was "
                                        + why.kind().label()));
                return why.kind() == BootState.Kind.WITHHELD ? with.withNext(save) : with;
            });
            return checkpointOf(entry, save)
                    .map(name -> ". The save is kept as checkpoint " + name)
                    .orElse("");
        });
        return run(machine, new SaveSource.Empty(new BootState(why.kind(), why.reason() + kept)));
    }

    /** Returns the regions that a rollback or a restore was to replace, or null. They must outlast its failure. */
    private StoredSave replacedSave() throws IOException {
        if (!entry.next().exists() || !Files.exists(host.file(vm))) {
            return null;
        }
        StoredSave own = host.storeAnyway(vm, entry, minimum, host.chunks().tier());
        return MemoryHost.UNVERIFIED.equals(own.approved()) ? null : own;
    }

    private static Optional<String> checkpointOf(MemoryEntry entry, StoredSave save) {
        return entry.checkpoints().entrySet().stream()
                .filter(kept -> save.exists()
                        && save.manifest().equals(kept.getValue().save().manifest()))
                .map(Map.Entry::getKey)
                .findFirst();
    }

    private static MemoryEntry keeping(MemoryEntry entry, StoredSave save, BootState why) {
        if (save == null || !save.exists() || checkpointOf(entry, save).isPresent()) {
            return entry;
        }
        String name = Stream.iterate(1, n -> n + 1)
                .map(n -> why.kind().label() + "-" + n)
                .filter(free -> !entry.checkpoints().containsKey(free))
                .findFirst()
                .orElseThrow();
        return entry.withCheckpoint(
                name,
                new MemoryEntry.Checkpoint(
                        save, Instant.now().truncatedTo(ChronoUnit.MILLIS).toString(), why.reason()));
    }

    private Commit run(RemoteMachine machine, SaveSource source) throws IOException {
        MemoryOps.Report report = load(machine, source);
        if (!report.problem().isEmpty()) {
            throw new RejectedSaveException(report.problem());
        }
        Commit first = report.state();
        StoredSave used = first.boot().kind() == BootState.Kind.WITHHELD ? null : entry.next();
        update(known -> {
            MemoryEntry started = known.saved(new MemoryEntry.Head(host.id(), first.sequence()));
            if (used != null && used.equals(known.next())) {
                started = started.withNext(null);
            }
            if (source instanceof SaveSource.Stored stored) {
                Optional<String> returned =
                        checkpointOf(known, stored.save()).filter(name -> name.startsWith(WITHHELD_PREFIX));
                started = returned.isPresent() ? started.withCheckpoint(returned.get(), null) : started;
                started = started.withReplica(stored.save());
            }
            return !settings.replicated() || source instanceof SaveSource.Empty ? started.withReplica(null) : started;
        });
        return first;
    }

    private MemoryOps.Report load(RemoteMachine machine, SaveSource source) throws IOException {
        Path input = DurableDirectory.create(host.directory(vm)).resolve(MemoryOps.INPUT);
        Files.deleteIfExists(input);
        try {
            if (source instanceof SaveSource.Stored stored) {
                StoredSave save = stored.save();
                host.chunks().tier().copy(ChunkId.ofHex(save.manifest()), input);
                return ask(
                        machine,
                        MemoryOps.Source.COPY,
                        host.keys().unwrap(save.key(), save.manifest()),
                        save.sequence(),
                        stored.outdated() ? OUTDATED : null);
            }
            if (source instanceof SaveSource.Empty empty) {
                PersistentDevice.of(vm.memoryMib(), settings).format(input);
                return ask(machine, MemoryOps.Source.IMAGE, null, 0, empty.state());
            }
            return ask(machine, MemoryOps.Source.LOCAL, null, minimum, null);
        } finally {
            Files.deleteIfExists(input);
        }
    }

    private MemoryOps.Report ask(
            RemoteMachine machine, MemoryOps.Source source, byte[] copyKey, long oldest, BootState state) {
        // A clone continues the numbers of its snapshot, so that a failover can compare them.
        long highest = Math.max(
                minimum, settings.content() == null ? 0 : settings.content().sequence());
        long first = ((highest >> RUN_SHIFT) + 1) << RUN_SHIFT;
        return MemoryHost.ask(
                machine,
                MemoryOps.OPEN,
                new MemoryOps.Open(settings.withContent(null), key, source, copyKey, oldest, first, state));
    }
}
