package dev.stardust.vm.storage.mirror;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.cluster.background.Background;
import dev.stardust.vm.storage.mirror.core.CopyRecord;
import dev.stardust.vm.storage.mirror.core.MirrorStandby;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.mirror.DiskCopy;
import dev.stardust.vm.worker.mirror.MirrorConnection;
import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs a {@link MirrorStandby} on a standby copy, for one connection of a primary. */
final class StandbySession {
    private static final Logger LOG = LoggerFactory.getLogger(StandbySession.class);
    private static final long ENCRYPT_REST_NS = 2_000_000;

    private final MirrorConnection connection;
    private final CompletableFuture<Void> ended = new CompletableFuture<>();

    StandbySession(MirrorConnection connection) {
        this.connection = connection;
    }

    /** Applies the primary's messages on the calling thread. It ends only with an exception. */
    void run(MirrorContext context, Hello hello, CopyRecord record, CopyPaths paths, Consumer<MirrorMessage> applied)
            throws IOException {
        try (MachineDisk disk = context.files().open(paths, MachineDisk.Use.WRITE);
                DiskCopy copy = new DiskCopy(paths, disk)) {
            if (Keyring.of(paths.delta()).isPresent()) {
                Background.shared().run("mirror-encrypt", () -> encrypt(disk));
            }
            copy.relateTo(
                    ChunkId.ofHex(hello.origin()), context.files().chunks().tier());
            MirrorStandby standby = new MirrorStandby(hello, record, copy, context.records()::store, this::respond);
            while (true) {
                MirrorMessage message = connection.receive();
                standby.apply(message);
                applied.accept(message);
            }
        } catch (UncheckedIOException e) {
            throw e.getCause();
        } finally {
            ended.complete(null);
        }
    }

    private void respond(MirrorMessage message) {
        try {
            connection.sendNow(message);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** The host's own conversion skips the files that are open. */
    private void encrypt(MachineDisk disk) {
        try {
            while (!ended.isDone() && disk.encryptSome()) {
                LockSupport.parkNanos(ENCRYPT_REST_NS);
            }
        } catch (IOException e) {
            LOG.warn("cannot encrypt a standby copy: {}", e.getMessage());
            connection.close(); // The next session tries again.
        }
    }

    /** Returns once the copy is closed. */
    void close() {
        connection.close();
        ended.join();
    }
}
