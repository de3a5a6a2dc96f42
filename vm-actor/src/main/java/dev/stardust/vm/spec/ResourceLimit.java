package dev.stardust.vm.spec;

import java.util.List;
import java.util.regex.Pattern;

/**
 * A limit of setrlimit(2) for a guest's commands.
 *
 * @param soft -1 for unlimited, like {@code hard}
 */
public record ResourceLimit(long soft, long hard) {
    /** In the order of Linux's resource numbers. */
    public static final List<String> NAMES =
            List.of("cpu fsize data stack core rss nproc nofile memlock as locks sigpending msgqueue nice rtprio rttime"
                    .split(" "));

    static final Pattern NAME = Pattern.compile(String.join("|", NAMES));
    static final Pattern VALUE = Pattern.compile("(-1|[0-9]{1,18})(:(-1|[0-9]{1,18}))?");

    /** Parses {@code LIMIT} or {@code SOFT:HARD}. */
    static ResourceLimit parse(String text) {
        String[] parts = text.split(":");
        return new ResourceLimit(Long.parseLong(parts[0]), Long.parseLong(parts[parts.length - 1]));
    }
}
