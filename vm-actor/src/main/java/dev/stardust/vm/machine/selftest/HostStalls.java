package dev.stardust.vm.machine.selftest;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.regex.Pattern;

/** Measures the load that a process's own scheduler statistics miss: swapping, slow disks, and a busy outer hypervisor. */
final class HostStalls {
    private static final Pattern PRESSURE_US = Pattern.compile("some .* total=([0-9]+)");
    private static final Pattern STOLEN_TICKS = Pattern.compile("cpu[0-9]+(?: [0-9]+){7} ([0-9]+)");
    private static final long US_PER_TICK = 10_000;

    private HostStalls() {}

    /** Returns how long tasks have stalled since the host booted. */
    static Duration total(Path proc) {
        double us = mean(proc.resolve("pressure/memory"), PRESSURE_US)
                + mean(proc.resolve("pressure/io"), PRESSURE_US)
                + mean(proc.resolve("stat"), STOLEN_TICKS) * US_PER_TICK;
        return Duration.ofMillis((long) (us / 1000));
    }

    private static double mean(Path file, Pattern counter) {
        try {
            return counter.matcher(Files.readString(file))
                    .results()
                    .mapToDouble(match -> Double.parseDouble(match.group(1)))
                    .average()
                    .orElse(0);
        } catch (IOException e) {
            return 0; // A kernel may be built or booted without pressure statistics.
        }
    }
}
