package dev.stardust.scheduler.deploy;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** Decides whether a job has completed or failed. A job has no time limit while its host responds. */
public final class JobGate {
    private static final int SILENCE_S = 120;

    private final String vm;
    private long seenMs;

    public JobGate(String vm, long nowMs) {
        this.vm = vm;
        seenMs = nowMs;
    }

    /**
     * Returns the result, or empty while it is undecided.
     *
     * @param view the VM's status; null if its host reports none
     */
    public Optional<VmReply> observe(VmView view, long nowMs) {
        if (view == null) {
            return nowMs - seenMs < TimeUnit.SECONDS.toMillis(SILENCE_S)
                    ? Optional.empty()
                    : failed("the job's host has not responded for " + SILENCE_S + " s: see 'stardust node ls'");
        }
        seenMs = nowMs;
        if (!view.rests() || view.toRun()) {
            return Optional.empty();
        }
        return Integer.valueOf(0).equals(view.exitCode())
                ? Optional.of(VmReply.done(vm))
                : failed(
                        view.exitCode() == null && view.in(VmState.STOPPED)
                                ? "the job did not finish: " + view.reason() + ". To run it, deploy again"
                                : "the job failed: " + view.reason());
    }

    private Optional<VmReply> failed(String why) {
        return Optional.of(VmReply.failed(vm, ErrorCode.REFUSED, why));
    }
}
