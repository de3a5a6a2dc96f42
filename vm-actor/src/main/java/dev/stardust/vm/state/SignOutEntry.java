package dev.stardust.vm.state;

import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;

/**
 * The sessions of one token that were signed out, under the key {@code sign-outs/TOKEN}. A session is identified by its
 * expiry, which a renewal keeps.
 *
 * @param expiriesUs in microseconds since 1970, ascending. A full list also stands for all older sessions, so that no
 *     token can grow the cluster state, and no session returns.
 */
public record SignOutEntry(List<Long> expiriesUs) {
    public static final SignOutEntry NONE = new SignOutEntry(List.of());
    static final int LIMIT = 100;

    public SignOutEntry {
        expiriesUs = List.copyOf(expiriesUs);
    }

    public boolean includes(Instant expires) {
        return expiriesUs.contains(micros(expires))
                || (expiriesUs.size() >= LIMIT && micros(expires) < expiriesUs.get(0));
    }

    public SignOutEntry with(Instant expires) {
        List<Long> all = Stream.concat(expiriesUs.stream(), Stream.of(micros(expires)))
                .distinct()
                .sorted()
                .toList();
        return new SignOutEntry(all.subList(Math.max(0, all.size() - LIMIT), all.size()));
    }

    private static long micros(Instant time) {
        return time.getEpochSecond() * 1_000_000 + time.getNano() / 1_000;
    }
}
