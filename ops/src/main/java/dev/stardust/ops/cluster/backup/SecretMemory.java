package dev.stardust.ops.cluster.backup;

import dev.stardust.vm.state.BaseEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Removes the saved memory and machine state that may hold secrets from the content of an unencrypted backup. The disks
 * stay, so these snapshots and bases boot after a restore.
 */
final class SecretMemory {
    private static final int MAX_LISTED = 10;

    private final Map<String, String> entries;
    private final SortedSet<String> diskOnly = new TreeSet<>();

    /** The parent, or null, of each snapshot that had nothing but memory or machine state. */
    private final Map<String, String> dropped = new TreeMap<>();

    private SecretMemory(Map<String, String> entries) {
        this.entries = entries;
    }

    /** Changes the entries of the cluster state and the VMs in place, and returns warnings for the user. */
    static List<String> removeFrom(Map<String, String> entries, List<Map<String, VmEntry>> vms) {
        SecretMemory removal = new SecretMemory(entries);
        removal.convertBases();
        removal.reduceSnapshots();
        vms.forEach(group -> group.replaceAll((name, vm) -> removal.reduce(vm)));
        return Stream.of(
                        warning(
                                removal.diskOnly,
                                "After a restore, these snapshots and bases boot from their disks, without the writes"
                                        + " that the guest had not flushed"),
                        warning(
                                new TreeSet<>(removal.dropped.keySet()),
                                "It lacks these snapshots, which have no disks"))
                .flatMap(Optional::stream)
                .toList();
    }

    private static boolean mayHoldSecrets(ResolvedSpec vm) {
        return (vm.memory() != null || vm.state() != null) && SaveRestrictions.hasSecretsInRam(vm);
    }

    /** A base cannot exist without memory. Bases and snapshots share their names, so a snapshot can take its place. */
    private void convertBases() {
        read(Kind.BASES, BaseEntry.class).forEach((name, base) -> {
            ResolvedSpec saved = ResolvedSpec.builder()
                    .name(name)
                    .memoryMib(base.memoryMib())
                    .cpus(base.cpus())
                    .boot(base.boot())
                    .disks(base.disks())
                    .extras(base.extras())
                    .memory(base.memory())
                    .state(base.state())
                    .hypervisor(base.hypervisor())
                    .linux(base.linux())
                    .workload(base.workload())
                    .build();
            if (mayHoldSecrets(saved)) {
                entries.remove(Kind.BASES.key(name));
                put(
                        name,
                        SnapshotEntry.builder()
                                .spec(saved)
                                .made(Instant.now()
                                        .truncatedTo(ChronoUnit.MILLIS)
                                        .toString())
                                .message("the disks of a base, from a cluster backup")
                                .build());
            }
        });
    }

    private void reduceSnapshots() {
        Map<String, SnapshotEntry> snapshots = read(Kind.SNAPSHOTS, SnapshotEntry.class);
        snapshots.forEach((name, snapshot) -> {
            if (snapshot.part() != null && mayHoldSecrets(snapshot.spec())) {
                dropped.put(name, snapshot.parent());
            }
        });
        snapshots.forEach((name, snapshot) -> {
            SnapshotEntry kept = snapshot.after(keptAncestor(snapshot.parent()));
            if (dropped.containsKey(name)) {
                entries.remove(Kind.SNAPSHOTS.key(name));
            } else if (mayHoldSecrets(kept.spec())) {
                ResolvedSpec vm = kept.spec();
                diskOnly.add(name);
                put(
                        name,
                        kept.toBuilder()
                                .spec(vm.saved(vm.disks(), vm.extras().volumes(), null, null))
                                .copiedBytes(null)
                                .build()
                                .marked(SnapshotEntry.UNFLUSHED, true));
            } else if (!kept.equals(snapshot)) {
                put(name, kept);
            }
        });
    }

    /** A clone refers to the memory of its source, to which a reset returns, even after that source is removed. */
    private VmEntry reduce(VmEntry vm) {
        return vm.toBuilder()
                .spec(booting(vm.spec()))
                .first(vm.first() == null ? null : booting(vm.first()))
                .at(keptAncestor(vm.at()))
                .build();
    }

    private static ResolvedSpec booting(ResolvedSpec vm) {
        return mayHoldSecrets(vm) ? vm.booting() : vm;
    }

    private String keptAncestor(String snapshot) {
        String name = snapshot;
        while (name != null && dropped.containsKey(name)) {
            name = dropped.get(name);
        }
        return name;
    }

    private <T> Map<String, T> read(Kind<T> kind, Class<T> type) {
        String prefix = kind.key("");
        Map<String, T> byName = new HashMap<>();
        entries.forEach((key, value) -> {
            if (key.startsWith(prefix)) {
                byName.put(key.substring(prefix.length()), Json.read(value, type));
            }
        });
        return byName;
    }

    private void put(String name, SnapshotEntry snapshot) {
        entries.put(Kind.SNAPSHOTS.key(name), Kind.SNAPSHOTS.write(snapshot));
    }

    private static Optional<String> warning(SortedSet<String> names, String effect) {
        return names.isEmpty()
                ? Optional.empty()
                : Optional.of("the backup is not encrypted, so it omits saved memory that may hold secrets. " + effect
                        + ": " + names.stream().limit(MAX_LISTED).collect(Collectors.joining(", "))
                        + (names.size() > MAX_LISTED ? " and " + (names.size() - MAX_LISTED) + " more" : "")
                        + ". To back up that memory, run 'stardust cluster encrypt'");
    }
}
