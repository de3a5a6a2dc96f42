package dev.stardust.vm.catalog;

/**
 * The value of the registry key {@code volumes/NAME}: a named volume. Its host makes the disk when a VM uses it first.
 * Written again with the same value by each deployment that uses it, so that one that removes it meanwhile does not apply.
 *
 * @param host id of the host that has it
 * @param sizeMib its size in MiB
 * @param origin the manifest of what it began with, or null for nothing
 */
public record VolumeEntry(String host, int sizeMib, String origin) {
    /** One that begins empty. */
    public VolumeEntry(String host, int sizeMib) {
        this(host, sizeMib, null);
    }

    /** The same of another size. */
    public VolumeEntry sized(int mib) {
        return new VolumeEntry(host, mib, origin);
    }
}
