package dev.stardust.ops.api;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/** Counts the different wrong tokens that each address has presented in the current minute. Thread-safe. */
final class FailedSignIns {
    static final int LIMIT = 20;
    static final int WINDOW_S = 60;

    /** Further addresses count as over the limit. */
    private static final int MAX_ADDRESSES = 1_000;

    private final LongSupplier clockNs;
    private final Map<String, Set<Integer>> tried = new HashMap<>();
    private long sinceNs;

    FailedSignIns(LongSupplier clockNs) {
        this.clockNs = clockNs;
        sinceNs = clockNs.getAsLong();
    }

    /** Notes a wrong token, and returns whether the address is within its limit. A client that repeats one token stays within it. */
    synchronized boolean add(String address, String token) {
        if (clockNs.getAsLong() - sinceNs >= TimeUnit.SECONDS.toNanos(WINDOW_S)) {
            tried.clear();
            sinceNs = clockNs.getAsLong();
        }
        if (tried.size() >= MAX_ADDRESSES && !tried.containsKey(address)) {
            return false;
        }
        Set<Integer> tokens = tried.computeIfAbsent(address, key -> new HashSet<>());
        return tokens.contains(token.hashCode()) || (tokens.size() < LIMIT && tokens.add(token.hashCode()));
    }
}
