package dev.stardust.hypervisor.platform;

/** An interrupt line from an emulated device to the interrupt controller. */
@FunctionalInterface
public interface InterruptLine {
    /** Raises ({@code true}) or lowers the line. */
    void set(boolean level);
}
