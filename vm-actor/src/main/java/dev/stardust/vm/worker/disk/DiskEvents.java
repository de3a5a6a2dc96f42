package dev.stardust.vm.worker.disk;

/** Receives the events that a disk in a worker sends to the node. */
@FunctionalInterface
public interface DiskEvents {
    /** Sends one event, whose body serializes to a map. Must not block. */
    void emit(String name, Object body);
}
