package dev.stardust.chaos.simulation.mirror;

import dev.stardust.vm.worker.mirror.MirrorSource;
import java.io.IOException;
import java.util.stream.LongStream;

/** A guest that writes and flushes through a source. No fence stops it when its VM fails over. */
final class SimulatedGuest {
    final SimulatedCopy copy;
    final MirrorSource source;
    boolean stopped;

    private final MirrorWorld world;
    private final long generation;
    private Ledger.Flushed flushing;
    private long flushId;
    private long lastWrite;

    /** A failed write leaves its region dirty until the next flush. */
    private boolean hadError;

    private boolean wroteAsFormerWriter;

    /** Whether the pending flush covers a write from after the start of another guest. */
    private boolean replaced;

    SimulatedGuest(MirrorWorld world, SimulatedCopy copy, long generation) throws IOException {
        this.generation = generation;
        this.world = world;
        this.copy = copy;
        source = new MirrorSource(copy);
        // A host may learn of its promotion only after the next one.
        if (world.latestGuest == null || world.latestGuest.generation < generation) {
            world.latestGuest = this;
        }
        step();
    }

    private void step() {
        if (stopped) {
            return;
        }
        world.time.after(world.time.random.nextInt(world.time.random.nextInt(40) == 0 ? 4_000 : 60), this::step);
        try {
            if (world.calm) {
                if (hadError && flushing == null) {
                    hadError = false;
                    flush();
                }
            } else if (world.commitsEachWrite) {
                if (flushing == null && source.hasCapacity()) {
                    write();
                    flush();
                }
            } else if (flushing == null && world.time.random.nextInt(3) == 0) {
                flush();
            } else if (source.hasCapacity()) {
                try {
                    write();
                } finally {
                    lastWrite = world.ledger.lastWrite();
                }
            }
        } catch (IOException e) {
            hadError = true;
        }
    }

    private void write() throws IOException {
        wroteAsFormerWriter |= !equals(world.latestGuest);
        int count = 1 + world.time.random.nextInt(2);
        int hot = world.time.random.nextInt(3) == 0 ? SimulatedCopy.PIECES : SimulatedCopy.PIECES / 4;
        int first = world.time.random.nextInt(hot - count + 1);
        long offset = (long) first * SimulatedCopy.LAYOUT.pieceBytes();
        if (world.time.random.nextInt(12) == 0) {
            world.ledger.zero(first, count);
            source.zero(offset, (long) count * SimulatedCopy.LAYOUT.pieceBytes());
        } else {
            source.write(
                    offset,
                    SimulatedCopy.bytesOf(LongStream.generate(world.ledger::nextWrite)
                            .limit(count)
                            .toArray()));
        }
    }

    private void flush() throws IOException {
        // The flush of a former writer says nothing about the writes of its successor.
        Ledger.Flushed content = new Ledger.Flushed(
                copy.cached.clone(), equals(world.latestGuest) ? world.ledger.nextWrite() : lastWrite);
        flushId = source.flush();
        // A flush without a write since the last one completes at once, and promises nothing new.
        flushing = source.isConfirmed(flushId) ? null : content;
        replaced = wroteAsFormerWriter;
    }

    boolean waitsForFlush() {
        return flushing != null;
    }

    /** Completes the pending flush if the primary has confirmed it. */
    void poll() {
        if (flushing != null && source.isConfirmed(flushId)) {
            world.acknowledge(flushing, replaced);
            flushing = null;
        }
    }
}
