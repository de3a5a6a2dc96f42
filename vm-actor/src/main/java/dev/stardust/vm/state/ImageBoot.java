package dev.stardust.vm.state;

import dev.stardust.vm.spec.Workload;

/**
 * The boot settings of an image.
 *
 * @param kernel the name of the kernel, or null for the cluster's default; unused with {@code own}
 * @param own the image's own kernel and initrd, or null
 * @param root the value of the kernel option {@code root=}, for example /dev/vda1 or UUID=...
 * @param rootType the type of the root file system, for example ext4
 * @param init {@code agent} to run the guest agent as PID 1, or the path of the image's init
 * @param args extra kernel command line options, may be empty
 * @param workload the default command, or null
 */
public record ImageBoot(
        String kernel, Own own, String root, String rootType, String init, String args, Workload workload) {
    /** The {@code init} value that runs the guest agent as PID 1. */
    public static final String AGENT = "agent";

    /** The root device of an image without partitions. */
    public static final String WHOLE_DISK = "/dev/vda";

    /** The file system type of the images that Stardust builds. */
    public static final String EXT4 = "ext4";
    /** The root type of a layered image. */
    public static final String LAYERS = "layers";

    /**
     * A kernel that was found in an image.
     *
     * @param version its version, for display
     * @param image the kernel
     * @param initrd its initrd
     */
    public record Own(String version, StoredFile image, StoredFile initrd) {}

    /** Whether Stardust's initrd grows the root file system to fill a larger disk. */
    boolean fillsDisk() {
        return own == null && root.equals(WHOLE_DISK) && (rootType.equals(EXT4) || layered());
    }

    /** Whether the root is an overlay of layers. */
    public boolean layered() {
        return LAYERS.equals(rootType);
    }
}
