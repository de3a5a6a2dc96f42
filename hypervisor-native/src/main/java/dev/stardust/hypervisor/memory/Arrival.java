package dev.stardust.hypervisor.memory;

/** Maps parts of a guest's RAM as they come. */
public interface Arrival extends AutoCloseable {
    /** Whether it maps no more. */
    boolean isWhole();

    /** Returns when it maps no more, whole or not. */
    @Override
    void close();
}
