package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.OptionalLong;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Provides host information on Linux by reading proc(5). */
final class LinuxFacts implements HostFacts {
    private static final Pattern KIND = Pattern.compile("(vendor_id|cpu family|model|stepping|flags)\\s*:.*");

    @Override
    public String bootId() throws IOException {
        return Files.readString(Path.of("/proc/sys/kernel/random/boot_id")).strip();
    }

    @Override
    public long memoryMib() throws IOException {
        for (String line : Files.readAllLines(Path.of("/proc/meminfo"))) {
            if (line.startsWith("MemTotal:")) {
                return Long.parseLong(line.replaceAll("\\D", "")) / 1024;
            }
        }
        throw new IOException("/proc/meminfo has no MemTotal");
    }

    @Override
    public String processor() throws IOException {
        try (Stream<String> lines = Files.lines(Path.of("/proc/cpuinfo"), StandardCharsets.ISO_8859_1)) {
            return lines.takeWhile(line -> !line.isEmpty())
                    .filter(KIND.asMatchPredicate())
                    .collect(Collectors.joining("\n"));
        }
    }

    /**
     * Returns clock ticks since boot. A killed process counts as alive until its last thread exits, because a vCPU may
     * still be leaving the guest.
     */
    @Override
    public OptionalLong startOf(long pid) {
        String stat;
        try {
            stat = Files.readString(Path.of("/proc/" + pid + "/stat"), StandardCharsets.ISO_8859_1);
        } catch (IOException e) {
            return OptionalLong.empty();
        }
        // The name in parentheses may hold spaces and parentheses itself; the fields after the last ")" start at 3.
        String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
        char state = fields[0].charAt(0);
        boolean dead = state == 'X' || (state == 'Z' && threads(pid) <= 1);
        return dead ? OptionalLong.empty() : OptionalLong.of(Long.parseLong(fields[22 - 3]));
    }

    private static int threads(long pid) {
        String[] tasks = Path.of("/proc/" + pid + "/task").toFile().list();
        return tasks == null ? 0 : tasks.length;
    }
}
