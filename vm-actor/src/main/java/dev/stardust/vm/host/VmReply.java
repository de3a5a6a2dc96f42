package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.List;

/**
 * A host's response to a request about one VM.
 *
 * @param code the kind of failure; null on success
 * @param message the error message for the user; empty on success
 * @param disks the VM's actual disks if its start failed because a disk could not be resized; otherwise null
 * @param startFailure the kind of failure if the host accepted the VM's spec and the start then failed; otherwise null.
 *     It takes precedence over {@code code}
 */
public record VmReply(String vm, ErrorCode code, String message, List<ResolvedSpec.Disk> disks, ErrorCode startFailure)
        implements ClusterMessage {
    /** A reply that reports no disks. */
    public VmReply(String vm, ErrorCode code, String message) {
        this(vm, code, message, null, null);
    }

    /** Returns this failure with the disks of {@code actual}, as the VM's entry names them. */
    public VmReply withDisksOf(ResolvedSpec actual) {
        return new VmReply(vm, code, message, actual.asWanted().disks(), startFailure);
    }

    public static VmReply done(String vm) {
        return new VmReply(vm, null, "");
    }

    public static VmReply failed(String vm, ErrorCode code, String message) {
        return new VmReply(vm, code, message);
    }

    /**
     * Returns the reply to a start that failed. An older leader concludes from any {@code code} but INTERNAL that an
     * existing VM still has its previous spec.
     */
    public static VmReply notStarted(String vm, VmEvent.StartFailed start, boolean isNew) {
        ErrorCode kind = start.conflict() ? ErrorCode.CONFLICT : ErrorCode.INTERNAL;
        return new VmReply(vm, isNew ? kind : ErrorCode.INTERNAL, start.reason(), null, kind);
    }

    /**
     * Returns whether the host has the requested spec, although the start failed. An older host reports that only as
     * INTERNAL.
     */
    public boolean startWasTried() {
        return startFailure != null || code == ErrorCode.INTERNAL;
    }

    /** Returns whether the request succeeded. */
    public boolean ok() {
        return code == null;
    }

    /** Throws a {@link ClusterException} if the request failed. */
    public void orThrow() {
        if (!ok()) {
            throw new ClusterException(startFailure == null ? code : startFailure, message);
        }
    }
}
