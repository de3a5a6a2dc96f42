package dev.stardust.ops.member;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.worker.FileTree;
import java.io.IOException;
import java.nio.file.Path;

/**
 * The space that a node needs to start. Aeron's files are mapped: written on a full disk they are a fault of memory, not an error
 * that could be told.
 */
public final class StartSpace {
    /** Aeron's counters and buffers, and the registry's log. Less than guests leave of a disk. */
    private static final long NEEDED_MIB = 52;

    private static final int MIB_SHIFT = 20;

    private StartSpace() {}

    /** Where Aeron's driver has its files. */
    static Path aeron(Path data) {
        return DataLayout.aeron(data);
    }

    /**
     * Frees what the last process of this data folder left, and looks whether there is enough.
     *
     * @throws ClusterException if there is not, which says what to do
     */
    public static void require(Path data) throws IOException {
        FileTree.delete(aeron(data));
        long leftMib = data.toFile().getUsableSpace() >> MIB_SHIFT;
        if (leftMib < NEEDED_MIB) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the disk that holds " + data + " is full: a node takes " + NEEDED_MIB + " MiB to start, " + leftMib
                            + " MiB are left; free some space there. VMs that run do so meanwhile");
        }
    }
}
