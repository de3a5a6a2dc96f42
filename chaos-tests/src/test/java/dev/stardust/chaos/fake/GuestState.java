package dev.stardust.chaos.fake;

import com.fasterxml.jackson.annotation.JsonAutoDetect;
import java.util.HashMap;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** The state of a fake guest besides its RAM and disks. Snapshots and migrations carry it as JSON. */
@JsonAutoDetect(fieldVisibility = JsonAutoDetect.Visibility.ANY)
final class GuestState {
    private final Map<String, Long> options = new HashMap<>();

    /** The guest's clock, which stops while it is paused. */
    long timeMs;

    /** The time of the last step that did not wait for a disk. */
    long servedMs;

    // Of FakeTestGuest.
    long readyMs = -1;
    long heartbeats;
    long heartbeatMs;
    long pagesWritten;
    long blocksWritten;
    long errors;

    // Of FakeLinux.
    Script workload;

    /** The serial number of each volume, by its path with a final slash. */
    final NavigableMap<String, String> mounts = new TreeMap<>();

    /** The files that are not on a disk yet, by path. Null marks a removed file. */
    final Map<String, String> unflushed = new HashMap<>();

    void parseOptions(String commandLine) {
        Pattern.compile("(\\w+)=(\\d{1,18})\\b")
                .matcher(commandLine)
                .results()
                .forEach(found -> options.put(found.group(1), Long.valueOf(found.group(2))));
    }

    long option(String name, long otherwise) {
        return options.getOrDefault(name, otherwise);
    }
}
