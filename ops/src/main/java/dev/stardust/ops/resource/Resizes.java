package dev.stardust.ops.resource;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.state.ResizeEntry;
import java.util.List;

/** The API operations that change the size and the devices of an existing VM. */
public final class Resizes {
    public static final Operation<Size, Resized> UPDATE = Operation.post(
                    "/vms/{vm}/update",
                    Size.class,
                    Resized.class,
                    "Change a VM's vCPUs, memory or root disk size without a restart.")
            .asJob()
            .forOperators();
    public static final Operation<AddDevice, Resized> ADD_DEVICE = Operation.post(
                    "/vms/{vm}/add-device",
                    AddDevice.class,
                    Resized.class,
                    "Attach one volume, disk or network interface, written as in a deployment file. A disk without 'image' is empty; 'device' names a detached disk.")
            .asJob()
            .forOperators();
    public static final Operation<RemoveDevice, Resized> REMOVE_DEVICE = Operation.post(
                    "/vms/{vm}/remove-device",
                    RemoveDevice.class,
                    Resized.class,
                    "Detach a device: disk-N, net-N, a volume's name or a mount point.")
            .asJob()
            .forOperators();
    public static final Operation<Void, Attachment[]> ATTACHMENTS = Operation.get(
                    "/vms/{vm}/attachments",
                    Attachment[].class,
                    "List a VM's disks, network interfaces, volumes and host directories.")
            .forViewers();

    /** The end of the error for a change that needs a restart. It may be followed by {@code (add OPTIONS)}. */
    public static final String RESTART_ADVICE = ResizeEntry.RESTART_ADVICE;

    private Resizes() {}

    /**
     * The new totals of a VM. A missing value stays as it is.
     *
     * @param socket the socket that gains or loses the vCPUs
     * @param numaNode the NUMA node that gains or loses the memory
     * @param timeoutS how long the guest may take for each step
     */
    public record Size(
            Integer cpus,
            String memory,
            Integer socket,
            Integer numaNode,
            String diskSize,
            Integer maxCpus,
            String maxMemory,
            Integer timeoutS) {}

    /**
     * A request to attach exactly one device.
     *
     * @param device the name of a detached disk
     */
    public record AddDevice(
            @DescribedAs(schema = "VolumeSpec") JsonNode volume,
            @DescribedAs(schema = "NewDiskSpec") JsonNode disk,
            @DescribedAs(schema = "NetworkSpec") JsonNode network,
            String device,
            Integer timeoutS) {}

    /**
     * A request to detach a device.
     *
     * @param delete true to also delete a disk's data
     */
    public record RemoveDevice(@Needed String device, Boolean delete, Integer timeoutS) {}

    /**
     * A VM after a change.
     *
     * @param device the name of the added device
     * @param steps the steps that the host took, and its remarks
     */
    public record Resized(String name, int cpus, int memoryMib, String device, List<String> steps) {}

    /**
     * A device that can be attached and detached.
     *
     * @param type disk, network, volume or directory
     * @param source a disk's image, a network with its published ports, or a host directory
     * @param path the mount point in the guest
     */
    public record Attachment(
            String name,
            @OneOf({"disk", "network", "volume", "directory"}) String type,
            boolean attached,
            String source,
            String path,
            Long sizeBytes,
            boolean readOnly) {}
}
