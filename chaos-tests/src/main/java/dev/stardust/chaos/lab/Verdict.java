package dev.stardust.chaos.lab;

import java.util.List;
import java.util.regex.Pattern;

/**
 * The result of one lab test case.
 *
 * @param detail the case's duration, or the reason why it failed
 * @param console the console lines from the case's start to its end, or to the end of the output if it did not
 *     finish
 */
public record Verdict(String name, boolean ok, String detail, List<String> console) {
    private static final Pattern ASTRAY = Pattern.compile("KVM_EXIT_(SHUTDOWN|INTERNAL_ERROR)");

    private static final Pattern STUCK = Pattern.compile("within the case's time, .*the machine: \\S+phase=RUNNING");

    public Verdict {
        console = List.copyOf(console);
    }

    /** Describes the result, followed by the console output. */
    public String describe() {
        return "case " + name + (ok ? " ok " : " FAILED: ") + detail + "\n" + String.join("\n", console);
    }

    /** Whether the case failed because its guest was still running but made no progress. */
    boolean isStuck() {
        return !ok && STUCK.matcher(detail).find();
    }

    /** Whether the case failed because its guest triple-faulted or caused a KVM internal error. */
    boolean hasGuestCrashed() {
        return !ok && ASTRAY.matcher(detail).find();
    }
}
