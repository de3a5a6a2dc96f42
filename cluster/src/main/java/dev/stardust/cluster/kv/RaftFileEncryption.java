package dev.stardust.cluster.kv;

import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.apache.ratis.io.MD5Hash;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.segmented.LogSegment;
import org.apache.ratis.server.raftlog.segmented.LogSegmentPath;
import org.apache.ratis.server.raftlog.segmented.SegmentedRaftLogOutputStream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.MD5FileUtil;
import org.apache.ratis.util.SizeInBytes;

/**
 * Encrypts the plain log entries and snapshots of a Raft peer that is not running. Each file is replaced atomically.
 * Raft compares entries only by term and index, so peers may store the same entry in different forms.
 */
final class RaftFileEncryption {
    /** Exceeds the largest log entry. */
    private static final int BUFFER_BYTES = 2 << 20;

    private RaftFileEncryption() {}

    static void run(Path storage, StateCipher cipher) throws IOException {
        Path temporary = storage.resolve("encrypting.tmp");
        List<Path> files;
        try (Stream<Path> all = Files.walk(storage)) {
            files = all.filter(Files::isRegularFile).toList();
        }
        for (Path file : files) {
            String name = file.getFileName().toString();
            if (name.matches("log_([0-9]+-|inprogress_)[0-9]+")) {
                encryptLog(file, temporary, cipher);
            } else if (name.matches("snapshot\\.[0-9]+_[0-9]+")
                    && file.getParent().endsWith("sm")) {
                encryptSnapshot(file, temporary, cipher);
            } else if (name.startsWith("snapshot.") && !name.endsWith(MD5FileUtil.MD5_SUFFIX)) {
                Files.deleteIfExists(file); // It was being written or received.
            }
        }
    }

    private static void encryptLog(Path file, Path temporary, StateCipher cipher) throws IOException {
        LogSegmentPath segment = LogSegmentPath.matchLogSegment(file);
        if (segment == null) {
            return; // The file is empty.
        }
        List<LogEntryProto> entries = new ArrayList<>();
        LogSegment.readSegmentFile(
                file.toFile(),
                segment.getStartEnd(),
                SizeInBytes.valueOf(BUFFER_BYTES),
                RaftServerConfigKeys.Log.CorruptionPolicy.EXCEPTION,
                null,
                entries::add);
        if (entries.stream().noneMatch(RaftFileEncryption::isPlain)) {
            return;
        }
        AtomicWrite.to(file).via(temporary).durable().create(log -> writeLog(log, entries, cipher));
    }

    private static void writeLog(Path temporary, List<LogEntryProto> entries, StateCipher cipher) throws IOException {
        try (SegmentedRaftLogOutputStream out = new SegmentedRaftLogOutputStream(
                temporary.toFile(), false, Integer.MAX_VALUE, BUFFER_BYTES, ByteBuffer.allocateDirect(BUFFER_BYTES))) {
            for (LogEntryProto entry : entries) {
                out.write(isPlain(entry) ? encrypted(entry, cipher) : entry);
            }
        }
        try (FileChannel written = FileChannel.open(temporary, StandardOpenOption.WRITE)) {
            written.force(true);
        }
    }

    private static boolean isPlain(LogEntryProto entry) {
        ByteString txn = entry.getStateMachineLogEntry().getLogData();
        return !txn.isEmpty() && txn.byteAt(0) != StateCipher.VERSION;
    }

    private static LogEntryProto encrypted(LogEntryProto entry, StateCipher cipher) throws IOException {
        byte[] txn = cipher.encrypt(entry.getStateMachineLogEntry().getLogData().toByteArray());
        return entry.toBuilder()
                .setStateMachineLogEntry(
                        entry.getStateMachineLogEntry().toBuilder().setLogData(ByteString.copyFrom(txn)))
                .build();
    }

    private static void encryptSnapshot(Path file, Path temporary, StateCipher cipher) throws IOException {
        if (!EncryptedSnapshot.is(file)) {
            AtomicWrite.to(file).via(temporary).durable().stream(
                    out -> Files.copy(file, EncryptedSnapshot.encrypting(out, cipher)));
        }
        // Also for an encrypted file, because a crash may have come between the two renames.
        MD5Hash digest = MD5FileUtil.computeMd5ForFile(file.toFile());
        if (!digest.equals(MD5FileUtil.readStoredMd5ForFile(file.toFile()))) {
            MD5FileUtil.saveMD5File(file.toFile(), digest);
        }
    }
}
