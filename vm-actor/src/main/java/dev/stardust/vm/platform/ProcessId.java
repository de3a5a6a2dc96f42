package dev.stardust.vm.platform;

import dev.stardust.hypervisor.libc.HostFacts;
import java.util.Optional;

/**
 * Identifies a process by pid and start time, so that a reused pid is not mistaken for it.
 *
 * @param startTicks see {@link HostFacts#startOf}
 */
public record ProcessId(long pid, long startTicks) {
    /** Returns the process with that pid, if it is running. */
    public static Optional<ProcessId> of(long pid) {
        return HostFacts.HERE.startOf(pid).stream()
                .mapToObj(start -> new ProcessId(pid, start))
                .findAny();
    }

    public static ProcessId self() {
        return of(ProcessHandle.current().pid()).orElseThrow();
    }

    public boolean isAlive() {
        return of(pid).filter(this::equals).isPresent();
    }

    /** Sends SIGKILL, unless the process has exited or the pid has been reused. */
    public void kill() {
        if (isAlive()) {
            ProcessHandle.of(pid).ifPresent(ProcessHandle::destroyForcibly);
        }
    }
}
