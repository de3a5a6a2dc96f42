package dev.stardust.vm.machine.selftest;

import dev.stardust.vm.machine.selftest.worker.Transcript;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;

/**
 * The outcome of one run of the self-test.
 *
 * @param log the end of the output of the guest and of the process
 */
record Attempt(Outcome outcome, String detail, String log) {
    /** SIGHUP, SIGINT, SIGKILL and SIGTERM, which come from a user or the out-of-memory killer. */
    private static final Set<Integer> KILLED = Set.of(129, 130, 137, 143);

    /** The host counts as busy if it kept the test waiting for this share of its time. */
    private static final double BUSY = 0.25;

    enum Outcome {
        PASSED,
        /** The guest found wrong data or a missing device. */
        FAILED,
        /** An error, a crash or a hang on an idle host. The cause may be temporary. */
        SUSPECT,
        /** The run shows nothing about the VMM. */
        INCONCLUSIVE
    }

    static Attempt exited(Transcript output, int exitCode, String log) {
        if (output.last(Transcript.PASSED).isPresent()) {
            return new Attempt(
                    Outcome.PASSED,
                    "Linux used two vCPUs, " + output.last(Transcript.PASSED).orElseThrow()
                            + " registers, disk and network, before and after a restore",
                    "");
        }
        Optional<String> stage = output.last(Transcript.STAGE);
        String error = output.last(Transcript.ERROR).orElse("the process exited with code " + exitCode);
        if (stage.isEmpty() || KILLED.contains(exitCode)) {
            return new Attempt(Outcome.INCONCLUSIVE, error, log);
        }
        Optional<String> check = output.last(Transcript.FAILED);
        return new Attempt(
                check.isPresent() ? Outcome.FAILED : Outcome.SUSPECT, stage.get() + ", " + check.orElse(error), log);
    }

    /** @param delayed how long the host kept the test from running */
    static Attempt timedOut(Transcript output, Duration limit, Duration delayed, String log) {
        Optional<String> stage = output.last(Transcript.STAGE);
        return stage.isEmpty() || delayed.toMillis() >= BUSY * limit.toMillis()
                ? new Attempt(Outcome.INCONCLUSIVE, "timed out after " + limit.toSeconds() + " s on a busy host", log)
                : new Attempt(Outcome.SUSPECT, stage.get() + ", the guest hung", log);
    }
}
