package dev.stardust.ops.resource;

/** The API operation for the memory that hosts measure. */
public final class Stats {
    public static final Operation<Void, VmMemoryUse[]> MEMORY = Operation.get(
                    "/stats/memory",
                    VmMemoryUse[].class,
                    "Return the private and shared host memory of each VM that is in memory.")
            .forViewers();

    private Stats() {}

    /**
     * The host memory of one VM.
     *
     * @param privateBytes memory that only this VM can use, including its QEMU process
     * @param sharedBytes the host's page cache that the VM maps, and its merged pages
     */
    public record VmMemoryUse(String name, String host, long privateBytes, long sharedBytes) {}
}
