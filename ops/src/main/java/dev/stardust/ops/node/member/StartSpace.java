package dev.stardust.ops.node.member;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.Leftovers;
import java.io.IOException;
import java.nio.file.Path;

/**
 * Checks that the disk has enough free space for a node to start. The files of Aeron, the UDP transport, are
 * memory-mapped, so a write on a full disk causes a memory fault instead of an error that could be reported.
 */
public final class StartSpace {
    /**
     * Enough for Aeron's counters and buffers and for the Raft log. It is less than the reserve that guests cannot use.
     */
    private static final long NEEDED_MIB = 52;

    private static final int MIB_SHIFT = 20;

    private StartSpace() {}

    /** Returns the directory of the Aeron driver. */
    static Path aeron(Path data) {
        return DataLayout.aeron(data);
    }

    /**
     * Deletes the Aeron files and other leftovers of the previous process, then checks the free space.
     *
     * @throws ClusterException if too little space is free
     */
    public static void require(Path data) throws IOException {
        Leftovers leftovers = new Leftovers(data);
        leftovers.retry();
        leftovers.delete(aeron(data));
        long leftMib = data.toFile().getUsableSpace() >> MIB_SHIFT;
        if (leftMib < NEEDED_MIB) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot start the node: the disk that holds " + data + " is full (" + leftMib + " MiB free, "
                            + NEEDED_MIB + " MiB needed). Free some space there. Running VMs keep running");
        }
    }
}
