package dev.stardust.chaos.report;

import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The known stalls of QEMU's emulation, which are the only reasons for which a test may pass on retry. Each is
 * recognized by a message of the emulated kernel. A timeout alone is no stall, because a race in Stardust looks the same.
 */
enum EmulatorStall {
    SOFT_LOCKUP("an emulated CPU locked up", "watchdog: BUG: soft lockup"),
    RCU_STALL("an emulated CPU stopped taking interrupts", "rcu: INFO: rcu_\\w+ (self-)?detected stall"),
    LATE_TIMER("the emulated timer was late during the boot", "IO-APIC \\+ timer doesn't work");

    private final String description;
    private final Pattern symptom;

    EmulatorStall(String description, String symptom) {
        this.description = description;
        this.symptom = Pattern.compile(symptom);
    }

    /** Returns the description of the stall that the message or output of a failed test shows. */
    static Optional<String> shownBy(String failure) {
        return Stream.of(values())
                .filter(stall -> stall.symptom.matcher(failure).find())
                .map(stall -> stall.description)
                .findFirst();
    }
}
