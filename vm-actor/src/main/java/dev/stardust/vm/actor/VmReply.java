package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.catalog.ResolvedSpec;
import java.util.List;

/**
 * The answer to a request about one VM.
 *
 * @param code what kind of failure, null when it was done
 * @param message what happened, for the user; empty when it was done
 * @param disks the disks that the VM has, if its start failed because a disk could not be resized; else null
 */
public record VmReply(String vm, ErrorCode code, String message, List<ResolvedSpec.Disk> disks)
        implements ClusterMessage {
    /** A reply that reports no disks. */
    public VmReply(String vm, ErrorCode code, String message) {
        this(vm, code, message, null);
    }

    /** Returns this failure with the disks of {@code actual}, as the VM's entry names them. */
    VmReply withDisksOf(ResolvedSpec actual) {
        return new VmReply(vm, code, message, actual.asWanted().disks());
    }

    public static VmReply done(String vm) {
        return new VmReply(vm, null, "");
    }

    public static VmReply failed(String vm, ErrorCode code, String message) {
        return new VmReply(vm, code, message);
    }

    /** Whether what was asked was done. */
    public boolean ok() {
        return code == null;
    }

    /** Fails with what went wrong, if something did. */
    public void orThrow() {
        if (!ok()) {
            throw new ClusterException(code, message);
        }
    }
}
