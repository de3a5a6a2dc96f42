package dev.stardust.scheduler.load;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Reads the idle time of the CPUs that this process may run on. */
final class IdleTime {
    private static final String ALLOWED = "Cpus_allowed_list:";
    private static final Pattern CPU_LINE = Pattern.compile("cpu(\\d+) \\d+ \\d+ \\d+ (\\d+) (\\d+) .*");
    private static final int MS_PER_TICK = 10;

    private IdleTime() {}

    static long totalMs() throws IOException {
        return totalMs(
                Files.readAllLines(Path.of("/proc/self/status"), StandardCharsets.ISO_8859_1),
                Files.readAllLines(Path.of("/proc/stat")));
    }

    /** A CPU that waits for I/O is idle too. */
    static long totalMs(List<String> processStatus, List<String> systemStat) {
        BitSet allowed = new BitSet();
        processStatus.stream()
                .filter(line -> line.startsWith(ALLOWED))
                .flatMap(line ->
                        Stream.of(line.substring(ALLOWED.length()).strip().split(",", -1)))
                .map(range -> range.split("-", -1))
                .forEach(ends -> allowed.set(Integer.parseInt(ends[0]), Integer.parseInt(ends[ends.length - 1]) + 1));
        return MS_PER_TICK
                * systemStat.stream()
                        .map(CPU_LINE::matcher)
                        .filter(cpu -> cpu.matches() && allowed.get(Integer.parseInt(cpu.group(1))))
                        .mapToLong(cpu -> Long.parseLong(cpu.group(2)) + Long.parseLong(cpu.group(3)))
                        .sum();
    }
}
