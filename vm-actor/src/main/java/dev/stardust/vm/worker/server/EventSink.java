package dev.stardust.vm.worker.server;

/** Sends an event to every node connected to this worker; never blocks. */
@FunctionalInterface
public interface EventSink {
    /**
     * Sends one event.
     *
     * @param name 1 to 64 characters; {@code machine} is reserved
     * @param body a record or JSON tree that serializes to a map
     */
    void emit(String name, Object body);
}
