package dev.stardust.chaos.net;

import dev.stardust.chaos.ToolException;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.virtio.net.TapBackend;
import dev.stardust.vm.network.NetworkNamespace;
import java.nio.ByteBuffer;
import java.util.SplittableRandom;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Copies packets between the two taps of a {@link ShapedLink}, with delay and random loss, because many kernels lack
 * netem. One thread polls both taps every millisecond, which costs less CPU than a wakeup for each packet.
 */
final class DelayLine implements AutoCloseable {
    private static final long TICK_NS = TimeUnit.MILLISECONDS.toNanos(1);

    /** Holds an Ethernet frame and its virtio-net header. The taps have no offloads, so no packet is larger. */
    private static final int SLOT_BYTES = 1600;

    private final int firstTap;
    private final int secondTap;
    private final FutureTask<Void> relay;
    private volatile boolean closed;

    private DelayLine(Network.Namespace home, int firstTap, int secondTap, ShapedLink.Shape shape) {
        this.firstTap = firstTap;
        this.secondTap = secondTap;
        Direction forward = new Direction(firstTap, secondTap, shape);
        Direction backward = new Direction(secondTap, firstTap, shape);
        relay = NamespaceThread.start(home, () -> {
            while (!closed) {
                forward.relay();
                backward.relay();
                LockSupport.parkNanos(TICK_NS);
            }
            return null;
        });
    }

    static DelayLine start(Network.Namespace first, Network.Namespace second, ShapedLink.Shape shape) {
        int firstTap = open(first);
        try {
            return new DelayLine(first, firstTap, open(second), shape);
        } catch (RuntimeException e) {
            Libc.C.close(firstTap);
            throw e;
        }
    }

    private static int open(Network.Namespace host) {
        return new NetworkNamespace(host.name()).open(() -> TapBackend.openDescriptor(ShapedLink.DEVICE));
    }

    @Override
    public void close() {
        closed = true;
        try {
            relay.get();
        } catch (ExecutionException e) {
            throw new ToolException(ToolException.INTERNAL, "the shaped link failed: " + e.getCause(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            Libc.C.close(firstTap);
            Libc.C.close(secondTap);
        }
    }

    /** A ring of the packets that are in flight in one direction. */
    private static final class Direction {
        private final int from;
        private final int to;
        private final long delayNs;
        private final double loss;
        private final SplittableRandom random = new SplittableRandom();
        private final ByteBuffer packets;
        private final int[] lengths;
        private final long[] dueNs;
        private long read;
        private long written;

        Direction(int from, int to, ShapedLink.Shape shape) {
            this.from = from;
            this.to = to;
            // On average, a packet waits half a tick to be read and half a tick to be written.
            delayNs = TimeUnit.MILLISECONDS.toNanos(shape.roundTripMs()) / 2 - TICK_NS;
            loss = shape.loss();
            int slots = 4096 + (int) (shape.bytesPerSecond() * shape.roundTripMs() / 1000 / SLOT_BYTES);
            packets = ByteBuffer.allocateDirect(slots * SLOT_BYTES);
            lengths = new int[slots];
            dueNs = new long[slots];
        }

        void relay() {
            long nowNs = System.nanoTime();
            long base = Libc.address(packets);
            while (read - written < lengths.length) {
                int slot = (int) (read % lengths.length);
                lengths[slot] = (int) Libc.C.read(from, base + (long) slot * SLOT_BYTES, SLOT_BYTES);
                if (lengths[slot] <= 0) {
                    break;
                }
                if (random.nextDouble() >= loss) {
                    dueNs[slot] = nowNs + delayNs;
                    read++;
                }
            }
            for (; written < read; written++) {
                int slot = (int) (written % lengths.length);
                if (dueNs[slot] - nowNs > 0) {
                    break;
                }
                // A write fails while the other tap is down, which loses the packet as a real link would.
                Libc.C.write(to, base + (long) slot * SLOT_BYTES, lengths[slot]);
            }
        }
    }
}
