package dev.stardust.vm.worker.server;

import java.io.IOException;
import java.nio.file.Path;
import org.agrona.DirectBuffer;

/** Carries one added memory block of a machine through snapshots and migrations, in the format of the block's kind. */
public interface MemoryTransfer {
    /** The largest piece that {@link Sink#accept} receives. */
    int MAX_PIECE_BYTES = 96 << 10;

    /** Receives the bytes of a migrating block, in order. */
    @FunctionalInterface
    interface Sink {
        void accept(DirectBuffer buffer, int offset, int length) throws IOException;
    }

    /** A copy of the block in rounds. */
    interface Copy extends AutoCloseable {

        /** Copies the changes since the previous round, while the guest runs. */
        void round() throws IOException;

        /** Completes the copy. The machine must be paused. */
        void finish() throws IOException;

        @Override
        void close();
    }

    /** A copy to the target of a migration. */
    interface Sender extends Copy {
        /** Returns an estimate of the pages that the next round has to copy. */
        long dirtyPages();
    }

    /** Starts a snapshot, whose files go to that directory. */
    Copy export(Path directory) throws IOException;

    /** Starts to send the block to the target of a migration. */
    Sender send(Sink target) throws IOException;

    /** Applies the next bytes from {@link #send}. */
    void receive(DirectBuffer buffer, int offset, int length) throws IOException;

    /** Returns whether {@link #receive} has the whole block. */
    boolean isReceived();

    /** Makes the bytes that were received so far durable. */
    void sync() throws IOException;
}
