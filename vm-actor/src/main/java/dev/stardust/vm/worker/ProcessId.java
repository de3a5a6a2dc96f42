package dev.stardust.vm.worker;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.vm.process.RunsIn;
import java.util.Optional;

/**
 * Identifies a process by pid and start time, so that a reused pid is not mistaken for it.
 *
 * @param startTicks see {@link HostFacts#startOf}
 */
@RunsIn(BOTH)
record ProcessId(long pid, long startTicks) {
    /** Returns the process with that pid, if it is running. */
    static Optional<ProcessId> of(long pid) {
        return HostFacts.HERE.startOf(pid).stream()
                .mapToObj(start -> new ProcessId(pid, start))
                .findAny();
    }

    static ProcessId self() {
        return of(ProcessHandle.current().pid()).orElseThrow();
    }

    boolean isAlive() {
        return of(pid).filter(this::equals).isPresent();
    }

    /** Sends SIGKILL, unless the process has exited or the pid has been reused. */
    void kill() {
        if (isAlive()) {
            ProcessHandle.of(pid).ifPresent(ProcessHandle::destroyForcibly);
        }
    }
}
