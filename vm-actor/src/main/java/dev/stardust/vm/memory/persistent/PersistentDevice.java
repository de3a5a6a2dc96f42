package dev.stardust.vm.memory.persistent;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.agrona.BitUtil;

/**
 * The guest's view of its persistent memory: a range of physical addresses that Linux turns into a block device. The
 * device holds an ext4 file system, followed by the control area. The layout is part of the stored format.
 */
public record PersistentDevice(long guestAddress, long sizeBytes) {
    private static final long MIB = 1 << 20;
    private static final long GIB = 1 << 30;
    private static final long CONTROL_BYTES = 2 * MIB;

    /** Space for the journal, the inode tables and the control area. */
    private static final long FIXED_OVERHEAD = 24 * MIB;

    /** One part in this many is added for block bitmaps and extent trees. */
    private static final int OVERHEAD_DIVISOR = 64;

    /** This much RAM lies below 4 GiB on both hypervisors. */
    private static final long LOW_RAM_BYTES = 2 * GIB;

    private static final long BLOCKS_PER_GROUP = 32768;
    private static final long DESCRIPTORS_PER_BLOCK = 128;
    private static final long MIN_INODES = 4096;
    private static final long BYTES_PER_INODE = 64 << 10;

    /** Independent of the host's defaults.  */
    private static final String FEATURES =
            "none,has_journal,extent,huge_file,large_file,flex_bg,resize_inode,uninit_bg,"
                    + "sparse_super,dir_index,dir_nlink,filetype,ext_attr,extra_isize";

    /**
     * Huge pages need extents that are aligned to 2 MiB. Stripes align small allocations, but a large one starts where a
     * group's free space does. The resize limit makes each superblock and its 511 descriptor blocks fill exactly 2 MiB.
     * A new file needs no zeroing.
     */
    private static final String OPTIONS =
            "stride=512,stripe_width=512,lazy_itable_init=1,lazy_journal_init=1,nodiscard,root_owner=0:0,resize="
                    + 511L * DESCRIPTORS_PER_BLOCK * BLOCKS_PER_GROUP;

    /** Returns the device of a VM. It lies above the RAM on both hypervisors. */
    public static PersistentDevice of(int memoryMib, PersistentMemory memory) {
        long max = memory.maxMib() * MIB;
        return new PersistentDevice(
                4 * GIB + BitUtil.align(memoryMib * MIB, GIB),
                BitUtil.align(max + max / OVERHEAD_DIVISOR + FIXED_OVERHEAD, 16 * MIB));
    }

    /** Returns the device of a VM, above its headroom for hotplug. */
    public static PersistentDevice of(ResolvedSpec vm) {
        Hardware hardware = vm.extras().hardware();
        int belowMib = hardware == null
                ? vm.memoryMib()
                : BitUtil.align(hardware.bootMemoryMib(), (int) (GIB / MIB))
                        + hardware.layout().totalHeadroomMib();
        return of(belowMib, vm.extras().persistentMemory());
    }

    /** Returns the kernel arguments that create the device and make the guest agent mount it. */
    public String kernelArguments() {
        // QEMU maps the range as an NVDIMM, for which the nfit driver would create a second device.
        return "memmap=" + sizeBytes / MIB + "M!" + guestAddress / MIB + "M module_blacklist=nfit stardust.persistent"
                // The NVDIMM slot makes Linux expect RAM above 4 GiB, and set aside 64 MiB for bounce buffers.
                + (guestAddress <= 4 * GIB + LOW_RAM_BYTES ? " swiotlb=noforce" : "");
    }

    /** Creates a sparse file with the empty file system. */
    public void format(Path image) throws IOException {
        Files.deleteIfExists(image);
        Files.createFile(image);
        Tool.run(
                "e2fsprogs",
                "to create persistent memory",
                List.of(
                        Tool.ofSystem("mke2fs"),
                        "-q",
                        "-F",
                        "-t",
                        "ext4",
                        "-b",
                        "4096",
                        "-m",
                        "0",
                        "-N",
                        Long.toString(Math.max(MIN_INODES, sizeBytes / BYTES_PER_INODE)),
                        "-I",
                        "256",
                        "-G",
                        Long.toString(2
                                * Long.highestOneBit(sizeBytes / (BLOCKS_PER_GROUP * 4096)
                                        + 1)), // Keeps all bitmaps and inode tables together at the start.
                        "-O",
                        FEATURES,
                        "-E",
                        OPTIONS,
                        "-J",
                        "size=10", // Growing changes 511 blocks in one transaction, which may take a quarter of the
                        // journal.
                        image.toString(),
                        (sizeBytes - CONTROL_BYTES) / MIB + "M"));
    }
}
