package dev.stardust.hypervisor.platform;

import java.nio.ByteOrder;
import java.util.concurrent.atomic.AtomicInteger;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * The ACPI device for power-off, reset and power button events. It has four one-byte I/O ports. The sleep registers
 * are those of hardware-reduced ACPI (ACPI specification 6.5, 4.8.3.7).
 *
 * <pre>
 *   +0  sleep control: sleep type in bits 2 to 4, bit 5 enters it; S5 powers off
 *   +1  sleep status: reads 0
 *   +2  reset: value 1 resets
 *   +3  events: a read gives those pending and clears them; bit 0 power button, bit 1 hotplug
 * </pre>
 */
public final class PowerController implements BusDevice {
    /** The first I/O port. */
    public static final int BASE = 0x600;

    /** The number of I/O ports. */
    public static final int PORTS = 4;

    public static final int SLEEP_CONTROL = 0;
    public static final int SLEEP_STATUS = 1;
    public static final int RESET = 2;
    public static final int EVENTS = 3;

    /** The sleep type that is S5, soft off. */
    public static final int SLEEP_TYPE_S5 = 5;

    /** The value that resets the machine when written to the reset register. */
    public static final int RESET_VALUE = 1;

    /** The event bit for a power button press. */
    public static final int POWER_BUTTON = 1;

    /** The event bit for a change in the {@link HotplugController}. */
    public static final int HOTPLUG = 2;

    /** The size of the state that {@link #save} returns. */
    public static final int STATE_SIZE = Integer.BYTES;

    private static final int SLEEP_TYPE_SHIFT = 2;
    private static final int SLEEP_TYPE_MASK = 7;
    private static final int SLEEP_ENABLE = 1 << 5;

    private final InterruptLine line;
    private final Runnable powerOff;
    private final Runnable reset;
    private final AtomicInteger pending = new AtomicInteger();

    /**
     * Creates the controller.
     *
     * @param line the edge-triggered interrupt for events
     * @param powerOff called on the vCPU's thread when the guest powers off
     * @param reset called on the vCPU's thread when the guest requests a reset
     */
    public PowerController(InterruptLine line, Runnable powerOff, Runnable reset) {
        this.line = line;
        this.powerOff = powerOff;
        this.reset = reset;
    }

    @Override
    public long read(long offset, int width) {
        // Only the event register is non-zero. A wider read returns it at its byte position.
        long at = EVENTS - offset;
        return at >= 0 && at < width ? (long) pending.getAndSet(0) << (at * Byte.SIZE) : 0;
    }

    @Override
    public void write(long offset, int width, long value) {
        for (int i = 0; i < width && offset + i < PORTS; i++) {
            writeRegister((int) offset + i, (int) (value >>> (i * Byte.SIZE)) & 0xff);
        }
    }

    private void writeRegister(int register, int value) {
        if (register == SLEEP_CONTROL && entersS5(value)) {
            powerOff.run();
        } else if (register == RESET && value == RESET_VALUE) {
            reset.run();
        }
    }

    /** Returns whether writing this byte to a sleep control register (this device's or a PC's) powers off. */
    static boolean entersS5(int value) {
        return (value & SLEEP_ENABLE) != 0 && ((value >> SLEEP_TYPE_SHIFT) & SLEEP_TYPE_MASK) == SLEEP_TYPE_S5;
    }

    /** Asks the guest to shut down, as pressing the power button does. From any thread. */
    public void pressPowerButton() {
        pending.getAndUpdate(events -> events | POWER_BUTTON);
        pulseInterrupt();
    }

    /** Asks the guest to read the {@link HotplugController}. From any thread. */
    public void signalHotplug() {
        pending.getAndUpdate(events -> events | HOTPLUG);
        pulseInterrupt();
    }

    /** Raises a new edge each time, because an edge is lost if the guest is not listening yet. */
    private void pulseInterrupt() {
        line.set(true);
        line.set(false);
    }

    /** The pending events: {@link #STATE_SIZE} bytes. */
    public byte[] save() {
        byte[] state = new byte[STATE_SIZE];
        new UnsafeBuffer(state).putInt(0, pending.get(), ByteOrder.LITTLE_ENDIAN);
        return state;
    }

    /**
     * Restores a saved state and signals pending events again. Restore the interrupt controllers first.
     *
     * @throws IllegalArgumentException if the state is invalid
     */
    public void restore(DirectBuffer state) {
        int events = state.capacity() == STATE_SIZE ? state.getInt(0, ByteOrder.LITTLE_ENDIAN) : -1;
        if ((events & ~(POWER_BUTTON | HOTPLUG)) != 0) {
            throw new IllegalArgumentException("power controller: the saved state is not valid");
        }
        pending.set(events);
        if (events != 0) {
            pulseInterrupt();
        }
    }
}
