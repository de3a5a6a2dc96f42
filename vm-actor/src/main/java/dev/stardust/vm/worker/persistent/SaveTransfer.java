package dev.stardust.vm.worker.persistent;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.vm.worker.save.Commit;
import dev.stardust.vm.worker.save.MemoryOps;
import dev.stardust.vm.worker.save.SaveFormat;
import dev.stardust.vm.worker.save.SaveReader;
import dev.stardust.vm.worker.save.SaveWriter;
import dev.stardust.vm.worker.save.SavedPages;
import dev.stardust.vm.worker.server.MemoryTransfer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** Carries persistent memory through snapshots and migrations as a save file, so that it is always encrypted. */
final class SaveTransfer implements MemoryTransfer {
    final MemoryService service;

    private final MemorySaver saver;
    private final long minimumSequence;

    // The incoming migration. Guarded by the saver.
    private final NativeBuffer piece = new NativeBuffer(MAX_PIECE_BYTES);
    private NativeFile incoming;
    private SavedPages incomingPages;
    private SaveReader reader;
    private long receivedBytes;
    private volatile Commit received;

    SaveTransfer(MemoryService service, MemorySaver saver, long minimumSequence) {
        this.minimumSequence = minimumSequence;
        this.service = service;
        this.saver = saver;
    }

    /** A snapshot is a prefix of the VM's own file, so it shares its chunks with earlier snapshots. */
    @Override
    public Copy export(Path directory) {
        synchronized (saver) {
            saver.pin();
        }
        return new Copy() {
            @Override
            public void round() throws IOException {
                synchronized (saver) {
                    if (saver.file().isBroken()) {
                        saver.save(false);
                    }

                    saver.preCopy(saver.file());
                }
            }

            @Override
            public void finish() throws IOException {
                synchronized (saver) {
                    SaveFile file = saver.file();
                    saver.collect();
                    file.writePages();
                    file.writer().commit(saver.copyCommit(), false);
                    Files.write(
                            directory.resolve(MemoryOps.EXPORT),
                            ByteBuffer.allocate(Long.BYTES)
                                    .putLong(file.writer().position())
                                    .array());
                }
            }

            @Override
            public void close() {
                synchronized (saver) {
                    saver.unpin();
                }
            }
        };
    }

    @Override
    public Sender send(Sink target) throws IOException {
        return new Outgoing(SaveWriter.create(
                (position, address, length) -> {
                    UnsafeBuffer bytes = new UnsafeBuffer(address, (int) length);
                    for (int at = 0; at < bytes.capacity(); at += MAX_PIECE_BYTES) {
                        target.accept(bytes, at, Math.min(MAX_PIECE_BYTES, bytes.capacity() - at));
                    }
                },
                saver.key));
    }

    /** Sends without the saver's lock, so that a slow network delays neither saves nor the guest's requests. */
    private final class Outgoing implements Sender {
        private final SaveWriter writer;
        private final SavedPages sent = new SavedPages(saver.block);
        private final DirtyBitmap dirty = DirtyBitmap.forBytes(saver.block.sizeBytes());
        private long lastRoundPages;

        Outgoing(SaveWriter writer) {
            this.writer = writer;
            synchronized (saver) {
                saver.follow(dirty);
                saver.pin();
            }
            sent.nominateAll();
        }

        private boolean collect() {
            synchronized (saver) {
                boolean exact = saver.collect();
                dirty.drainInto(sent.candidates());
                return exact;
            }
        }

        @Override
        public long dirtyPages() {
            return collect() ? sent.candidates().cardinality() : lastRoundPages;
        }

        @Override
        public void round() throws IOException {
            collect();
            lastRoundPages = writer.writePages(sent);
        }

        @Override
        public void finish() throws IOException {
            synchronized (saver) {
                round();
                writer.commit(saver.copyCommit(), false);
            }
        }

        @Override
        public void close() {
            synchronized (saver) {
                saver.unfollow(dirty);
                saver.unpin();
            }
            writer.close();
            sent.close();
        }
    }

    @Override
    public void receive(DirectBuffer buffer, int offset, int length) throws IOException {
        synchronized (saver) {
            if (received != null || saver.file() != null) {
                throw new IOException("received persistent memory after its end");
            }
            if (incoming == null) {
                incoming = SaveFile.createTemporary(saver.directory);
            }
            buffer.getBytes(offset, piece.buffer(), 0, length);
            incoming.write(receivedBytes, piece.address(), length);
            receivedBytes += length;
            if (reader == null) {
                reader = new SaveReader(incoming, SaveFormat.fileKey(saver.key, incoming));
                incomingPages = new SavedPages(saver.block);
            }
            Optional<Commit> commit = reader.loadUpTo(receivedBytes, incomingPages);
            if (commit.isPresent() && commit.get().sequence() < minimumSequence) {
                throw new IOException("received an older copy of the persistent memory");
            }
            received = commit.orElse(null);
        }
    }

    @Override
    public boolean isReceived() {
        return received != null;
    }

    @Override
    public synchronized void sync() throws IOException {
        NativeFile file;
        Commit complete;
        synchronized (saver) {
            file = incoming;
            complete = received;
        }
        if (file == null) {
            return;
        }
        file.sync();
        if (complete != null) {
            synchronized (saver) {
                SaveWriter writer = SaveWriter.append(file, saver.key, receivedBytes);
                incoming = null;
                reader.close();
                saver.regions.resume(complete);
                saver.start(new SaveFile(file, incomingPages, writer), complete.sequence() + 1);
            }
        }
    }

    /** Releases an incomplete incoming migration. The caller holds the saver's lock. */
    void close() throws IOException {
        if (incoming != null) {
            incoming.close();
            if (reader != null) {
                reader.close();
                incomingPages.close();
            }
        }
    }
}
