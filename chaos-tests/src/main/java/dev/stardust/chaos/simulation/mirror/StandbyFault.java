package dev.stardust.chaos.simulation.mirror;

import dev.stardust.vm.worker.mirror.MirrorMessage;
import java.util.List;
import java.util.function.Consumer;

/** Makes a host a bad standby, while it keeps its lease and accepts connections. */
final class StandbyFault {
    /** The ways in which a standby misbehaves. */
    enum Kind {
        /** Each write and repair fails, as on a full disk. */
        FAILS_WRITES,
        /** The standby reads its copy, but never returns from a write or a repair. */
        HANGS_IN_WRITES,
        /** The standby works for up to 2 s, and then ignores messages for up to 8 s before it closes the connection. */
        FLAPS,
        /** Each message takes up to 4.5 s, which is too short to count as silence. */
        CRAWLS
    }

    static final List<Kind> KINDS = List.of(Kind.values());

    private final Timeline time;
    private Kind kind;
    private long untilMs;
    private long messageMs;

    StandbyFault(Timeline time) {
        this.time = time;
    }

    void begin(Kind next, long forMs) {
        kind = next;
        untilMs = time.nowMs() + forMs;
        messageMs = 1_500L + time.random.nextInt(3_000);
    }

    void end() {
        untilMs = 0;
    }

    private boolean is(Kind other) {
        return kind == other && time.nowMs() < untilMs;
    }

    /** Applies the fault to a connection that the standby has accepted. */
    void attach(Pipe pipe) {
        pipe.receiveMs = () -> is(Kind.CRAWLS) ? messageMs : 0;
        long flapsAtMs = time.nowMs() + time.random.nextInt(2_000);
        Consumer<MirrorMessage> standby = pipe.onMessage;
        pipe.onMessage = message -> {
            boolean writes = MirrorMessage.weightOf(message) > 0;
            if (writes && is(Kind.FAILS_WRITES)) {
                pipe.close();
            } else if (writes && is(Kind.HANGS_IN_WRITES)) {
                hang(pipe, untilMs - time.nowMs());
            } else if (is(Kind.FLAPS) && time.nowMs() >= flapsAtMs) {
                hang(pipe, time.random.nextInt(8_000));
            } else {
                standby.accept(message);
            }
        };
    }

    private void hang(Pipe pipe, long forMs) {
        pipe.onMessage = message -> {};
        time.after(forMs, pipe::close);
    }
}
