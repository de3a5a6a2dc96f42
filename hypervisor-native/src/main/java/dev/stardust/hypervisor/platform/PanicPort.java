package dev.stardust.hypervisor.platform;

import java.util.function.Consumer;

/**
 * The pvpanic device, an I/O port through which a guest reports a kernel panic (QEMU, docs/specs/pvpanic.rst). A read
 * returns the supported events, and a write reports an event.
 */
public final class PanicPort implements BusDevice {
    /** The port. */
    public static final int PORT = 0x505;

    private static final int PANICKED = 1;
    private static final int CRASH_LOADED = 2;

    /** The panic events that a guest can report. */
    public enum Event {
        /** The guest panicked and does not handle the panic itself. */
        PANICKED,
        /** It panicked, and its crash kernel takes over. */
        CRASH_LOADED
    }

    private final Consumer<Event> listener;

    /**
     * Makes the port.
     *
     * @param listener called on the vCPU's thread for each event
     */
    public PanicPort(Consumer<Event> listener) {
        this.listener = listener;
    }

    @Override
    public long read(long offset, int width) {
        return PANICKED | CRASH_LOADED;
    }

    @Override
    public void write(long offset, int width, long value) {
        if ((value & PANICKED) != 0) {
            listener.accept(Event.PANICKED);
        } else if ((value & CRASH_LOADED) != 0) {
            listener.accept(Event.CRASH_LOADED);
        }
    }
}
