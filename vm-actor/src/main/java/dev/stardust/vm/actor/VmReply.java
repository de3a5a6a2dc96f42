package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.catalog.ResolvedSpec;
import java.util.List;

/**
 * A host's response to a request about one VM.
 *
 * @param code the kind of failure; null on success
 * @param message the error message for the user; empty on success
 * @param disks the VM's actual disks if its start failed because a disk could not be resized; otherwise null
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

    /** Returns whether the request succeeded. */
    public boolean ok() {
        return code == null;
    }

    /** Throws a {@link ClusterException} if the request failed. */
    public void orThrow() {
        if (!ok()) {
            throw new ClusterException(code, message);
        }
    }
}
