package dev.stardust.hypervisor.virtio.net;

import dev.stardust.hypervisor.libc.TimerFd;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.hypervisor.ratelimit.RateLimiter;
import java.util.function.LongSupplier;

/** Applies a rate limit to one direction of a network device. Each frame is charged once, even if it is retried. */
final class FrameLimit implements AutoCloseable {
    private final RateLimiter limiter;
    private final TimerFd timer = new TimerFd();
    private boolean paid;

    FrameLimit(RateLimit limit, LongSupplier clockNs) {
        limiter = new RateLimiter(limit, clockNs);
    }

    /** Returns a descriptor that becomes readable when a throttled frame should be retried. */
    int timerFd() {
        return timer.fd();
    }

    void set(RateLimit limit) {
        limiter.set(limit);
    }

    /** Returns whether the limit allows the next frame now. */
    boolean allows(long bytes) {
        if (!paid) {
            long waitNs = limiter.take(bytes);
            if (waitNs > 0) {
                timer.set(waitNs);
                return false;
            }
            paid = true;
        }
        return true;
    }

    /** Records that the allowed frame was sent or dropped. */
    void passed() {
        paid = false;
    }

    @Override
    public void close() {
        timer.close();
    }
}
