package dev.stardust.hypervisor.virtio.mem;

/** Controls which parts of the virtio-mem regions the vCPUs can access. */
public interface MemoryMapper {
    /** Maps an unmapped range. Returns false, and changes nothing, if there are too many mappings. */
    boolean map(long guestAddress, long bytes);

    /** Unmaps the mapped parts of a range. Returns false, and changes nothing, if that needs too many mappings. */
    boolean unmap(long guestAddress, long bytes);
}
