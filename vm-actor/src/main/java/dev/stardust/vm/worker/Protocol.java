package dev.stardust.vm.worker;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.process.RunsIn;
import java.util.List;

/** Operation names and message bodies of the node-worker protocol; see {@code docs/internals/formats-worker.md}. */
@RunsIn(BOTH)
final class Protocol {
    /** Incremented for every incompatible change. */
    static final int VERSION = 3;

    static final String HELLO = "hello";
    static final String CREATE = "create";
    static final String START = "start";
    static final String RESUME = "resume";
    static final String PAUSE = "pause";
    static final String SAVE_STATE = "saveState";
    static final String RESTORE_STATE = "restoreState";
    static final String STATUS = "status";
    static final String POWER_BUTTON = "powerButton";
    static final String DEVICES = "devices";
    static final String SET_TAG = "setTag";
    static final String RENAME = "rename";
    static final String DESTROY = "destroy";
    static final String SHUTDOWN = "shutdown";
    static final String FENCE = "fence";
    static final String DATA_KEY = "dataKey";
    static final String LOCATE_MEMORY = "memory.locate";
    static final String THROTTLE = "memory.throttle";

    /** The event for a machine's phase change. Its body is a {@link MachineInfo}. */
    static final String MACHINE_EVENT = "machine";

    /** The event for a device that stopped because of a driver error. Its body is a {@link DeviceFault}. */
    static final String FAULT_EVENT = "deviceFault";

    static final String SOCKET_NAME = "sock";

    /**
     * The system property that enables the worker's seccomp filter. The value {@link #CONNECTS} also allows connect(2).
     */
    static final String CONFINED = "stardust.confined";

    static final String CONNECTS = "connects";

    /** The value that allows recvmsg(2), by which a DAX window receives the files of a container's mount. */
    static final String RECEIVES_FILES = "receives-files";

    /** The values for workers that start QEMU. A worker for one QEMU installs the strict filter once that QEMU runs. */
    static final String STARTS_MANY = "starts-many";

    static final String STARTS_ONE = "starts-one";

    /** The system property that tells a dedicated worker that its VM's memory is loaded lazily. */
    static final String ARRIVES = "stardust.arrives";

    /** The system property that makes a worker create a {@code DeadManTimer} before seccomp forbids it. */
    static final String FENCED = "stardust.fenced";

    /** The system property of a worker that {@linkplain WorkerUse#takesOver takes over} a running VM. */
    static final String TAKES_OVER = "stardust.takesOver";

    private Protocol() {}

    /** The first request of a connection. */
    record Hello(int protocol, String nodeId, String clusterUuid) {}

    /**
     * The reply to {@link Hello}.
     *
     * @param build the worker's {@link ProgramFiles} fingerprint
     */
    record HelloReply(
            int protocol, String workerId, long pid, long startTicks, String build, List<MachineInfo> machines) {}

    /** Body of the operations on one machine. They are refused if the epoch does not match. */
    record Vm(String vm, long epoch) {}

    /** Body of the operations that other modules add. */
    record Extension(String vm, long epoch, JsonNode args) {}

    /** Body of {@code restoreState}. */
    record RestoreState(String vm, long epoch, byte[] state) {}

    /** Reply to {@code saveState}. */
    record SavedState(byte[] state) {}

    /** Reply to {@code devices}. */
    record Devices(List<DeviceReport> devices) {}

    /** Body of {@code setTag}; {@code newEpoch} may equal {@code epoch}. */
    record SetTag(String vm, long epoch, long newEpoch, String tag) {}

    /** Body of {@code rename}. */
    record Rename(String vm, long epoch, String newVm, long newEpoch) {}

    /** Reply to {@code status}. */
    record Status(MachineStatus.Phase phase, String reason, long uptimeMs, long exits) {
        MachineStatus status() {
            return new MachineStatus(phase, reason == null ? "" : reason, uptimeMs, exits);
        }
    }

    /** Body of {@code dataKey}. */
    record Key(byte[] secret) {}

    /** Body of {@code shutdown}. */
    record Shutdown(boolean force) {}

    /** Body of {@code fence}: when the worker is to be killed, by {@code DeadManTimer}. */
    record Fence(long atNs) {}
}
