package dev.stardust.chaos.check;

import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Checks one guest's heartbeats across all hosts. Each number must appear exactly once, and none may report an error.
 */
final class Heartbeats {
    private static final Pattern BEAT = Pattern.compile("hb n=([0-9]{1,18}) .*");
    private static final Pattern ERRORS = Pattern.compile(".* (?:disk_)?errors=(?!0(?: |$)).*");

    private final TreeMap<Long, String> beats = new TreeMap<>();
    private final List<String> wrong = new ArrayList<>();

    /** Processes a line of a host's serial log. */
    void line(String host, String line) {
        if (line.startsWith("error") || line.startsWith("panic")) {
            wrong.add("the guest reported an error on " + host + ": " + line);
        }
        Matcher beat = BEAT.matcher(line);
        if (!beat.matches()) {
            return;
        }
        if (ERRORS.matcher(line).matches()) {
            wrong.add("the guest's self-check failed on " + host + ": " + line);
        }
        String before = beats.putIfAbsent(Long.parseLong(beat.group(1)), line);
        // A copied log has identical lines. A guest that ran twice prints the same number with a different time.
        if (before != null && !before.equals(line)) {
            wrong.add("two guests printed heartbeat " + beat.group(1) + ": '" + before + "' and, on " + host + ", '"
                    + line + "'");
        }
    }

    /** Processes an incomplete last line of a log. The guest may have migrated in the middle of it. */
    void unfinished(String text) {
        Matcher beat = BEAT.matcher(text);
        if (beat.matches()) {
            beats.putIfAbsent(Long.parseLong(beat.group(1)), text);
        }
    }

    /** The last heartbeat number, or 0 if there is none. */
    long last() {
        return beats.isEmpty() ? 0 : beats.lastKey();
    }

    /** The violations so far, including missing heartbeats. */
    List<String> wrong() {
        List<String> all = new ArrayList<>(wrong);
        long expected = 1;
        for (long n : beats.keySet()) {
            if (n != expected) {
                all.add("heartbeat " + n + " follows " + (expected - 1));
            }
            expected = n + 1;
        }
        return all;
    }
}
