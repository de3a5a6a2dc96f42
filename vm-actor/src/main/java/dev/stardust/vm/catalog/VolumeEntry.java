package dev.stardust.vm.catalog;

/**
 * The value of the registry key {@code volumes/NAME}: a named volume. Its host makes the disk when a VM uses it first.
 * Written again with the same value by each deployment that uses it, so that one that removes it meanwhile does not apply.
 *
 * @param host id of the host that has it
 * @param sizeMib its size in MiB
 * @param origin the manifest of what it began with, or null for nothing
 * @param unfilled true until its host has that; else null
 */
public record VolumeEntry(String host, int sizeMib, String origin, Boolean unfilled) {
    /** One that VMs may have. */
    public VolumeEntry(String host, int sizeMib, String origin) {
        this(host, sizeMib, origin, null);
    }

    /** One that begins empty. */
    public VolumeEntry(String host, int sizeMib) {
        this(host, sizeMib, null);
    }

    /** The same of another size. */
    public VolumeEntry sized(int mib) {
        return new VolumeEntry(host, mib, origin, unfilled);
    }

    /** The same, whose host has its content or not. */
    public VolumeEntry filled(boolean filled) {
        return new VolumeEntry(host, sizeMib, origin, filled ? null : true);
    }
}
