package dev.stardust.vm.worker.protocol;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.machine.MachineStatus;
import java.util.List;

/** Operation names and message bodies of the node-worker protocol; see {@code docs/internals/formats-worker.md}. */
public final class Protocol {
    /** Incremented for every incompatible change. */
    public static final int VERSION = 3;

    public static final String HELLO = "hello";
    public static final String CREATE = "create";
    public static final String START = "start";
    public static final String RESUME = "resume";
    public static final String PAUSE = "pause";
    public static final String SAVE_STATE = "saveState";
    public static final String RESTORE_STATE = "restoreState";
    public static final String STATUS = "status";
    public static final String POWER_BUTTON = "powerButton";
    public static final String DEVICES = "devices";
    public static final String SET_TAG = "setTag";
    public static final String RENAME = "rename";
    public static final String DESTROY = "destroy";
    public static final String SHUTDOWN = "shutdown";
    public static final String FENCE = "fence";
    public static final String DATA_KEY = "dataKey";
    public static final String LOCATE_MEMORY = "memory.locate";
    public static final String THROTTLE = "memory.throttle";

    /** The event for a machine's phase change. Its body is a {@link MachineInfo}. */
    public static final String MACHINE_EVENT = "machine";

    /** The event for a device that stopped because of a driver error. Its body is a {@link DeviceFault}. */
    public static final String FAULT_EVENT = "deviceFault";

    public static final String SOCKET_NAME = "sock";

    /**
     * The system property that enables the worker's seccomp filter. The value {@link #CONNECTS} also allows connect(2).
     */
    public static final String CONFINED = "stardust.confined";

    public static final String CONNECTS = "connects";

    /** The value that allows recvmsg(2), by which a DAX window receives the files of a container's mount. */
    public static final String RECEIVES_FILES = "receives-files";

    /** The values for workers that start QEMU. A worker for one QEMU installs the strict filter once that QEMU runs. */
    public static final String STARTS_MANY = "starts-many";

    public static final String STARTS_ONE = "starts-one";

    /** The value for a spare KVM worker. It installs the filter of its VM before it creates the machine. */
    public static final String ANY_VM = "any-vm";

    /** The system property of a dedicated worker that starts before its VM is known. It names the hypervisor. */
    public static final String SPARE = "stardust.spare";

    /** The system property that tells a dedicated worker that its VM's memory is loaded lazily. */
    public static final String ARRIVES = "stardust.arrives";

    /** The system property that makes a worker create a {@code DeadManTimer} before seccomp forbids it. */
    public static final String FENCED = "stardust.fenced";

    /** The system property of a worker that {@linkplain WorkerUse#takesOver takes over} a running VM. */
    public static final String TAKES_OVER = "stardust.takesOver";

    private Protocol() {}

    /**
     * Returns the value of {@link #CONFINED} for the dedicated KVM worker of a VM. A worker that can connect may not
     * receive descriptors for its DAX window, because the host's services would pass it theirs.
     */
    public static String limitsOf(CreateMachine vm) {
        if (vm.devices().connects()) {
            return CONNECTS;
        }
        return vm.window() != null ? RECEIVES_FILES : "all";
    }

    /** The first request of a connection. */
    public record Hello(int protocol, String nodeId, String clusterUuid) {}

    /**
     * The reply to {@link Hello}.
     *
     * @param build the worker's {@link ProgramFiles} fingerprint
     */
    public record HelloReply(
            int protocol, String workerId, long pid, long startTicks, String build, List<MachineInfo> machines) {}

    /** Body of the operations on one machine. They are refused if the epoch does not match. */
    public record Vm(String vm, long epoch) {}

    /** Body of the operations that other modules add. */
    public record Extension(String vm, long epoch, JsonNode args) {}

    /** Body of {@code restoreState}. */
    public record RestoreState(String vm, long epoch, byte[] state) {}

    /** Reply to {@code saveState}. */
    public record SavedState(byte[] state) {}

    /** Reply to {@code devices}. */
    public record Devices(List<DeviceReport> devices) {}

    /** Body of {@code setTag}; {@code newEpoch} may equal {@code epoch}. */
    public record SetTag(String vm, long epoch, long newEpoch, String tag) {}

    /** Body of {@code rename}. */
    public record Rename(String vm, long epoch, String newVm, long newEpoch) {}

    /** Reply to {@code status}. */
    public record Status(MachineStatus.Phase phase, String reason, long uptimeMs, long exits) {
        public MachineStatus status() {
            return new MachineStatus(phase, reason == null ? "" : reason, uptimeMs, exits);
        }
    }

    /** Body of {@code dataKey}. */
    public record Key(byte[] secret) {}

    /** Body of {@code shutdown}. */
    public record Shutdown(boolean force) {}

    /** Body of {@code fence}: when the worker is to be killed, by {@code DeadManTimer}. */
    public record Fence(long atNs) {}
}
