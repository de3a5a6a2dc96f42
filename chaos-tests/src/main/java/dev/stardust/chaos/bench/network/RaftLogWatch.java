package dev.stardust.chaos.bench.network;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.ClosedWatchServiceException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardWatchEventKinds;
import java.nio.file.WatchEvent;
import java.nio.file.WatchKey;
import java.nio.file.WatchService;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Finds the time at which a node appends a key to its Raft log. On the leader, that is before the commit. */
final class RaftLogWatch implements AutoCloseable {
    private static final String OPEN_SEGMENT = "log_inprogress_";
    private static final int TIMEOUT_S = 30;

    private final CompletableFuture<Long> writtenNs = new CompletableFuture<>();
    private final Lane lane = Background.shared().lane("raft-log-watch");
    private final Path directory;
    private final WatchService watcher;

    RaftLogWatch(Path data, String key) throws IOException {
        try (Stream<Path> files = Files.walk(DataLayout.raft(data, 0))) {
            directory = files.filter(RaftLogWatch::isOpenSegment)
                    .findFirst()
                    .orElseThrow(() -> new IOException(data + " has no open Raft log segment"))
                    .getParent();
        }
        watcher = directory.getFileSystem().newWatchService();
        directory.register(watcher, StandardWatchEventKinds.ENTRY_MODIFY);
        lane.execute(() -> watch(key));
    }

    private static boolean isOpenSegment(Path file) {
        return file.getFileName().toString().startsWith(OPEN_SEGMENT);
    }

    private void watch(String key) {
        try {
            while (!writtenNs.isDone()) {
                WatchKey changed = watcher.take();
                long nowNs = System.nanoTime();
                for (WatchEvent<?> event : changed.pollEvents()) {
                    if (event.context() instanceof Path file
                            && isOpenSegment(file)
                            && Files.exists(directory.resolve(file))
                            && Files.readString(directory.resolve(file), StandardCharsets.ISO_8859_1)
                                    .contains(key)) {
                        writtenNs.complete(nowNs);
                    }
                }
                changed.reset();
            }
        } catch (IOException | ClosedWatchServiceException e) {
            writtenNs.completeExceptionally(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Waits for the write, and returns its {@link System#nanoTime}. */
    long writtenNs() {
        return writtenNs.orTimeout(TIMEOUT_S, TimeUnit.SECONDS).join();
    }

    @Override
    public void close() throws IOException {
        watcher.close();
        lane.shutdownAndWait(BenchCluster.TIMEOUT_MS);
    }
}
