package dev.stardust.ops.client;

import java.time.Duration;

/** Converts a time to live for the API. */
final class Ttl {
    private Ttl() {}

    /** Refuses less than a second, because the API takes 0 to mean never. */
    static long seconds(Duration ttl) {
        if (ttl.toSeconds() < 1) {
            throw new StardustException(
                    StardustException.Code.USAGE, "a time to live must be at least one second, not " + ttl);
        }
        return ttl.toSeconds();
    }
}
