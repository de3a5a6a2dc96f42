package dev.stardust.vm.machine.selftest;

/**
 * The state of a host's self-test, for users.
 *
 * @param log the end of the test's output, unless it passed
 */
public record SelfTestResult(State state, String detail, String log) {
    /** Whether there is a verdict. */
    public enum State {
        RUNNING,
        PASSED,
        FAILED,
        UNDECIDED
    }
}
