package dev.stardust.vm.storage.mirror;

import java.net.InetAddress;
import java.util.HashMap;
import java.util.Map;

/** Limits the connections that have yet to name a copy, because anyone can open one. Thread-safe. */
final class Greetings {
    static final int MAX_PER_ADDRESS = 32;
    static final int MAX = 256;

    private final Map<InetAddress, Integer> open = new HashMap<>();
    private int total;

    /** Returns false if the connection must be refused. Otherwise {@link #end} must follow. */
    synchronized boolean begin(InetAddress peer) {
        if (total >= MAX || open.getOrDefault(peer, 0) >= MAX_PER_ADDRESS) {
            return false;
        }
        total++;
        open.merge(peer, 1, Integer::sum);
        return true;
    }

    synchronized void end(InetAddress peer) {
        total--;
        open.computeIfPresent(peer, (address, count) -> count == 1 ? null : count - 1);
    }
}
