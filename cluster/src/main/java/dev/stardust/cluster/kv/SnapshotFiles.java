package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.ratis.io.MD5Hash;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.apache.ratis.util.MD5FileUtil;

/** Loads one Raft peer's snapshot files, and writes new ones on a background thread. */
final class SnapshotFiles {
    /** A snapshot and the last log entry that it covers. */
    record Loaded(KvState state, TermIndex upTo) {}

    private final SimpleStateMachineStorage storage = new SimpleStateMachineStorage();
    private final Lane lane = Background.shared().lane("kv-snapshot");
    private final StateCipher cipher;
    private Future<Long> writing;
    private long newest = RaftLog.INVALID_LOG_INDEX;

    SnapshotFiles(StateCipher cipher) {
        this.cipher = cipher;
    }

    SimpleStateMachineStorage storage() {
        return storage;
    }

    /** Returns the newest snapshot, or null. Throws if it is unreadable, because the log before it is gone. */
    Loaded loadLatest() throws IOException {
        SingleFileSnapshotInfo info = storage.loadLatestSnapshot();
        if (info == null) {
            return null;
        }
        newest = Math.max(newest, info.getIndex());
        return new Loaded(KvSnapshot.read(info.getFile().getPath(), cipher), info.getTermIndex());
    }

    /**
     * Starts a snapshot if none is being written. Returns the index of a snapshot completed since the last call, or
     * {@link RaftLog#INVALID_LOG_INDEX}.
     */
    long startOrPoll(KvState state, TermIndex upTo) throws IOException {
        if (writing == null) {
            writing = lane.submit(() -> write(state, upTo));
            return RaftLog.INVALID_LOG_INDEX;
        }
        if (!writing.isDone()) {
            return RaftLog.INVALID_LOG_INDEX;
        }
        Future<Long> done = writing;
        writing = null;
        try {
            long index = done.get();
            if (index <= newest) {
                return RaftLog.INVALID_LOG_INDEX; // a newer one came from the leader meanwhile
            }
            newest = index;
            return index;
        } catch (ExecutionException e) {
            throw new IOException("cannot write a cluster state snapshot: " + e.getCause(), e.getCause());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }

    private long write(KvState state, TermIndex upTo) throws IOException {
        Path file = storage.getSnapshotFile(upTo.getTerm(), upTo.getIndex()).toPath();
        Path temporary = file.resolveSibling(file.getFileName() + ".tmp");
        KvSnapshot.write(state, temporary, cipher);
        MD5Hash md5 = MD5FileUtil.computeMd5ForFile(temporary.toFile());
        // The order matters: Ratis may delete a digest without a snapshot at any time, and skips a snapshot without a
        // digest at startup. Both must be durable before the log is truncated.
        AtomicWrite.to(file).durable().publish(temporary);
        MD5FileUtil.saveMD5File(file.toFile(), md5);
        AtomicWrite.syncDirectory(file.toAbsolutePath().getParent());
        storage.updateLatestSnapshot(new SingleFileSnapshotInfo(new FileInfo(file, md5), upTo));
        return upTo.getIndex();
    }

    void close() {
        lane.finish();
    }
}
