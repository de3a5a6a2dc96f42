package dev.stardust.hypervisor.machine;

/**
 * The serialized state of a paused machine: clock, interrupt controllers, vCPUs and devices. It excludes memory and
 * disk contents.
 *
 * @param bytes the state in the format that {@code docs/internals/formats-vmm.md} describes (magic, version,
 *     checksum)
 */
public record MachineState(byte[] bytes) {
    @Override
    public boolean equals(Object o) {
        return o instanceof MachineState s && java.util.Arrays.equals(bytes, s.bytes);
    }

    @Override
    public int hashCode() {
        return java.util.Arrays.hashCode(bytes);
    }
}
