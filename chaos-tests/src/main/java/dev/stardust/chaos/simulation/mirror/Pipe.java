package dev.stardust.chaos.simulation.mirror;

import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorSource;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/** One end of a simulated stream connection. A partition delays its messages, and closing it loses some. */
final class Pipe implements MirrorSource.Link {
    private static final long RETRANSMIT_MS = 700;

    Consumer<MirrorMessage> onMessage = message -> {};
    Runnable onClose = () -> {};

    /** How long this end takes for each message. */
    LongSupplier receiveMs = () -> 0;

    private final Timeline time;
    private final BooleanSupplier reachable;
    private final Queue<Runnable> inFlight = new ArrayDeque<>();
    private Pipe other;
    private boolean closed;

    private Pipe(Timeline time, BooleanSupplier reachable) {
        this.time = time;
        this.reachable = reachable;
    }

    static Pipe open(Timeline time, BooleanSupplier reachable) {
        Pipe one = new Pipe(time, reachable);
        one.other = new Pipe(time, reachable);
        one.other.other = one;
        return one;
    }

    Pipe other() {
        return other;
    }

    @Override
    public void send(MirrorMessage message) {
        if (!closed) {
            transmit(() -> other.onMessage.accept(message));
        }
    }

    private void transmit(Runnable arrival) {
        inFlight.add(arrival);
        if (inFlight.size() == 1) {
            time.after(time.delayMs() + other.receiveMs.getAsLong(), this::deliver);
        }
    }

    private void deliver() {
        if (other.closed) {
            inFlight.clear();
        } else if (!reachable.getAsBoolean()) {
            time.after(RETRANSMIT_MS, this::deliver);
        } else {
            Runnable arrival = inFlight.remove();
            if (!inFlight.isEmpty()) {
                time.after(time.random.nextInt(2) + other.receiveMs.getAsLong(), this::deliver);
            }
            arrival.run();
        }
    }

    @Override
    public void close() {
        if (!closed) {
            Runnable first = inFlight.peek();
            if (first != null && time.random.nextBoolean()) {
                inFlight.clear();
                inFlight.add(first);
            }
            transmit(() -> {
                other.closed = true;
                other.onClose.run();
            });
            closed = true;
        }
    }

    /** Closes this end without a notice to the other, as a power cut does. */
    void vanish() {
        closed = true;
    }
}
