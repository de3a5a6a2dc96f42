package dev.stardust.vm.host.encryption;

import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.DeltaEncryption;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.protocol.DiskOps;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Converts the existing data of an encrypted host in the background: gives the key to the chunk store, and encrypts
 * disk layers. The files themselves show what remains, so a restarted node simply continues.
 */
public final class HostEncryption implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HostEncryption.class);
    private static final long PAUSE_MS = 200;
    private static final RetryPolicy AFTER_FAILURE = RetryPolicy.everyMs(2_000);
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final Pattern LAYER = Pattern.compile("(.*\\.)?delta(\\.[0-9]+|\\.next|\\.ready)?");

    private final Path data;
    private final ChunkStore store;
    private final Workers workers;
    private final Lane lane = Background.shared().lane("encryption");
    private volatile boolean closed;
    private volatile String problem;

    private HostEncryption(Path data, ChunkStore store, Workers workers) {
        this.data = data;
        this.store = store;
        this.workers = workers;
    }

    /** Starts the conversion. The store has its key on return, unless a worker does not respond. */
    public static HostEncryption start(Path data, ChunkStore store, Workers workers) {
        HostEncryption encryption = new HostEncryption(data, store, workers);
        encryption.problem = attempt(encryption::encryptStore).orElse(null);
        encryption.lane.execute(encryption::pass);
        return encryption;
    }

    /** Returns why the last pass has failed. */
    public Optional<String> problem() {
        return Optional.ofNullable(problem);
    }

    /** Returns the size of the layers and VM records that are still plain. Blocks. */
    public long plainBytes() throws IOException {
        long bytes = 0;
        for (Path file : plainFiles()) {
            bytes += DeltaEncryption.remainingBytes(file);
        }
        return bytes;
    }

    private List<Path> plainFiles() throws IOException {
        List<Path> files = new PlainFiles(data).records();
        for (Path parent : List.of(
                DataLayout.vms(data), DataLayout.volumes(data), DataLayout.onDisk(data, DataLayout.temporary(data)))) {
            PlainFiles.inEach(parent, "*").stream()
                    .filter(HostEncryption::isPlain)
                    .forEach(files::add);
        }
        return files;
    }

    private static boolean isLayer(Path file) {
        return LAYER.matcher(file.getFileName().toString()).matches();
    }

    private static boolean isPlain(Path file) {
        try {
            return isLayer(file) && DeltaEncryption.isPlain(file);
        } catch (IOException e) {
            return Files.exists(file); // The attempt to encrypt it reports the damage.
        }
    }

    /** Makes one attempt on everything that is still plain, and schedules the next. */
    private void pass() {
        List<Path> files = new ArrayList<>();
        List<String> failures = new ArrayList<>();
        attempt(this::encryptStore).ifPresent(failures::add);
        attempt(() -> files.addAll(plainFiles())).ifPresent(failures::add);
        if (files.isEmpty() && failures.isEmpty()) {
            problem = null;
            return;
        }
        for (RemoteMachine machine : workers.machines()) {
            attempt(() -> encryptInWorker(machine)).ifPresent(failures::add);
        }
        for (Path file : files) {
            attempt(() -> encryptUnused(file)).ifPresent(failures::add);
        }
        if (!failures.isEmpty() && !failures.get(0).equals(problem) && !closed) {
            LOG.warn("cannot encrypt all data yet, will retry: {}", failures.get(0));
        }
        problem = failures.isEmpty() ? null : failures.get(0);
        lane.after(failures.isEmpty() ? PAUSE_MS : AFTER_FAILURE.delayMs(), this::pass);
    }

    private static Optional<String> attempt(BlockingTasks.Step step) {
        try {
            step.run();
            return Optional.empty();
        } catch (IOException | RuntimeException e) {
            return Optional.of(Causes.text(e));
        }
    }

    /** A worker without the key could not read the rewritten segments. */
    private void encryptStore() throws IOException {
        if (store.key().isEmpty()) {
            workers.awaitDataKey().toCompletableFuture().join();
            store.encryptWith(Keyring.of(data).orElseThrow());
        }
    }

    private void encryptInWorker(RemoteMachine machine) {
        if (!closed) {
            machine.request(DiskOps.ENCRYPT, Map.of(), TIMEOUT)
                    .toCompletableFuture()
                    .join();
        }
    }

    private void encryptUnused(Path file) throws IOException {
        if (closed || Files.notExists(file)) {
            return;
        }
        if (isLayer(file)) {
            DeltaEncryption.encryptUnused(file, () -> closed);

        } else {
            throw new IOException("cannot encrypt " + file + ": check the node's log, and restart the node");
        }
    }

    @Override
    public void close() {
        closed = true;
        lane.shutdownAndWait(TIMEOUT.toMillis());
    }
}
