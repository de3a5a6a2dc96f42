package dev.stardust.chunk.store;

import java.util.Locale;

/** The places from which a host reads chunks, fastest first. */
public enum TierLevel {
    L1,
    L2,
    L3,
    PEERS,
    L4;

    /** Returns the name in the API and in metrics. */
    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }
}
