package dev.stardust.hypervisor.memory;

/** A lazy loader for guest RAM, which maps parts of the memory as their data becomes available. */
public interface Arrival extends AutoCloseable {
    /** Returns whether loading is complete, so that no more parts will be mapped. */
    boolean isWhole();

    /** Stops loading, complete or not. No part is mapped after this returns. May be called again. */
    @Override
    void close();
}
