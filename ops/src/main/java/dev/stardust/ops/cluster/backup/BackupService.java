package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.resource.Named;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/** Writes, finds and removes the backups in a bucket. Methods block. */
public record BackupService(Supplier<BucketTier> bucketTier, Supplier<BackupRunner> backupRunner) {
    /** Fails after the backup is stored if it lacks a writable bind that neither the request nor the schedule excludes. */
    public Buckets.BackupResult backUp(Buckets.BackupRequest request, Job job) throws IOException {
        WritableBinds.requireValid(request.excludedBinds());
        BackupRunner runner = backupRunner.get();
        String url = BucketService.normalize(request.url());
        List<String> excluded = new ArrayList<>(request.excludedBinds());
        BackupSchedule.current(runner.stateCache())
                .filter(schedule -> schedule.writesTo(url))
                .ifPresent(schedule -> excluded.addAll(schedule.settings().excludedBinds()));
        BackupWriter.Outcome outcome = runner.backUp(
                new Buckets.BackupRequest(url, request.partial(), request.verify(), excluded), job::progressOrCancel);
        outcome.problem().ifPresent(problem -> {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    outcome.result().warnings().stream()
                            .map(warning -> "\nwarning: " + warning)
                            .collect(Collectors.joining("", problem, "")));
        });
        return outcome.result();
    }

    public List<BackupStore.Listed> backupsIn(String url) throws IOException {
        return BackupStore.listAll(bucketTier.get().bucket(url));
    }

    /** Returns the backup with that name, or the latest if the name is null. */
    BackupStore.Listed find(String url, String name) throws IOException {
        List<BackupStore.Listed> found = backupsIn(url).stream()
                .filter(backup -> name == null || backup.name().equals(name))
                .toList();
        if (found.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    name == null
                            ? url + " has no backups: check the bucket and the prefix"
                            : url + " has no backup " + name + ": see 'stardust cluster backups ls URL'");
        }
        if (found.stream().map(BackupStore.Listed::cluster).distinct().count() > 1) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    url
                            + " has backups of several clusters: choose one from 'stardust cluster backups ls URL' with --backup");
        }
        return Collections.max(
                found, Comparator.comparing(BackupStore.Listed::name).thenComparing(BackupStore.Listed::encrypted));
    }

    public Named remove(String url, String name) throws IOException {
        BackupRunner runner = backupRunner.get();
        String cluster = find(url, name).cluster();
        if (!cluster.equals(runner.identity().cluster())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot remove backup " + name
                            + ": it belongs to another cluster. Once nothing needs that cluster's"
                            + " data, delete clusters/" + cluster + "/ with an S3 client");
        }
        runner.repository(url).register(); // Garbage collection visits only the buckets in use.
        runner.remove(url, name);
        return new Named(name);
    }
}
