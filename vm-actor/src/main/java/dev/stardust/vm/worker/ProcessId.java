package dev.stardust.vm.worker;

import dev.stardust.hypervisor.libc.HostFacts;
import java.util.Optional;

/**
 * A process, told apart from a later one of the same pid by its start time.
 *
 * @param startTicks see {@link HostFacts#startOf}
 */
record ProcessId(long pid, long startTicks) {
    /** The process of that pid, if it lives. */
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

    /** Kills the process (SIGKILL) if it is still the one meant. */
    void kill() {
        if (isAlive()) {
            ProcessHandle.of(pid).ifPresent(ProcessHandle::destroyForcibly);
        }
    }
}
