package dev.stardust.hypervisor.memory;

/** Thrown when a guest-physical address range is outside the guest's RAM. */
public final class GuestFaultException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public GuestFaultException(long guestAddress, long length, long sizeBytes) {
        super("guest address 0x" + Long.toHexString(guestAddress) + ", length " + Long.toUnsignedString(length)
                + " is outside its RAM of " + sizeBytes + " bytes");
    }
}
