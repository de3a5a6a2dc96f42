package dev.stardust.vm.machine.selftest;

import java.util.Optional;

/**
 * What a host knows about its VMM, and the rules that follow from it.
 *
 * @param platform the current platform
 * @param verdict the latest verdict, possibly of another platform; null if there is none
 * @param undecided the latest attempt if it gave no verdict, otherwise null
 */
record SelfTestState(Platform platform, Verdict verdict, Attempt undecided) {
    /** A verdict is valid while these are unchanged. */
    record Platform(String cpu, String hostKernel, String version) {}

    /** @param guestKernel the manifests of the kernel that the test booted, and of its modules */
    record Verdict(Platform platform, String guestKernel, boolean passed, String detail, String log) {}

    /** A failure may be due to the guest's kernel, so another kernel gets another test. */
    boolean isDecided(String guestKernel) {
        return verdict != null
                && verdict.platform.equals(platform)
                && (verdict.passed || verdict.guestKernel.equals(guestKernel));
    }

    SelfTestState after(Attempt attempt, String guestKernel) {
        boolean decides =
                switch (attempt.outcome()) {
                    case PASSED, FAILED -> true;
                    case SUSPECT -> isSuspect();
                    case INCONCLUSIVE -> false;
                };
        boolean passed = attempt.outcome() == Attempt.Outcome.PASSED;
        return decides
                ? new SelfTestState(
                        platform, new Verdict(platform, guestKernel, passed, attempt.detail(), attempt.log()), null)
                : new SelfTestState(platform, verdict, attempt);
    }

    /** Returns whether the next attempt should follow at once, to confirm the latest. */
    boolean isSuspect() {
        return undecided != null && undecided.outcome() == Attempt.Outcome.SUSPECT;
    }

    /** Guests wait for the first result, but not for the retries on a busy host. */
    boolean delaysGuests() {
        return undecided == null || isSuspect();
    }

    /** Returns why new Linux guests avoid the VMM. A failure counts until a later test passes. */
    Optional<String> problem() {
        return verdict == null || verdict.passed
                ? Optional.empty()
                : Optional.of("Stardust's VMM failed its self-test: " + verdict.detail);
    }

    /** @param guestKernel null if the cluster has no default kernel */
    SelfTestResult result(String guestKernel) {
        if (guestKernel != null && !isDecided(guestKernel) && delaysGuests()) {
            return new SelfTestResult(SelfTestResult.State.RUNNING, "the test is still running", "");
        }
        if (problem().isPresent()) {
            return new SelfTestResult(SelfTestResult.State.FAILED, problem().orElseThrow(), verdict.log);
        }
        if (isDecided(guestKernel)) {
            return new SelfTestResult(SelfTestResult.State.PASSED, verdict.detail, "");
        }
        return undecided == null
                ? new SelfTestResult(SelfTestResult.State.UNDECIDED, "the cluster has no default kernel", "")
                : new SelfTestResult(SelfTestResult.State.UNDECIDED, undecided.detail(), undecided.log());
    }
}
