package dev.stardust.scheduler.request;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.Locale;

/**
 * The change that a deploy makes to one VM, as shown to users in the plan.
 *
 * @param vm the VM's name
 * @param host the id of its current or planned host
 * @param differences the changed fields, named as in the deployment file
 * @param freshDisk whether the VM's disks are replaced
 * @param olderImage whether the VM keeps a disk created from a different image than the file now resolves to
 * @param live whether a {@link Kind#RESTART} is applied to the running VM instead
 * @param drift the fields that differ from the file because of {@code update} or {@code device}, or null
 * @param savesDisk true if the replaced disks are kept as a snapshot, otherwise null
 */
public record VmChange(
        String vm,
        String host,
        Kind kind,
        List<String> differences,
        boolean freshDisk,
        boolean olderImage,
        boolean live,
        List<String> drift,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean savesDisk) {
    public VmChange {
        differences = List.copyOf(differences);
    }

    /** Returns a change that does not affect the VM's disks. */
    public static VmChange of(String vm, String host, Kind kind) {
        return new VmChange(vm, host, kind, List.of(), false, false, false, null, null);
    }

    public boolean restarts() {
        return kind == Kind.RESTART && !live;
    }

    /** Returns the kind of change that users see. */
    public String label() {
        return live ? "live" : kind.label();
    }

    /** The kinds of change. */
    public enum Kind {
        /** The VM is created. */
        NEW,
        /** The VM is unchanged. It is started if it is not running. */
        SAME,
        /** The VM is stopped, and started with the settings in the file. */
        RESTART,
        /** The VM is no longer in the file, and is left as it is. */
        GONE,
        /** The VM is no longer in the file, and is stopped. It keeps its disks. */
        STOP;

        /** The name that users see. */
        public String label() {
            return name().toLowerCase(Locale.ROOT);
        }
    }
}
