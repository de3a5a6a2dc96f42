package dev.stardust.ops.cli.context;

import dev.stardust.cluster.text.Durations;
import dev.stardust.ops.apiclient.CliException;

/** Formats durations and times for display, and parses duration options. */
public final class Units {
    private Units() {}

    /** Milliseconds as the two largest of days, hours, minutes, seconds; empty for 0. */
    public static String duration(long ms) {
        if (ms <= 0) {
            return "";
        }
        long s = ms / 1000;
        if (s < 60) {
            return s + "s";
        }
        if (s < 3600) {
            return s / 60 + "m" + s % 60 + "s";
        }
        return s < 86_400 ? s / 3600 + "h" + s % 3600 / 60 + "m" : s / 86_400 + "d" + s % 86_400 / 3600 + "h";
    }

    /** Parses a duration such as {@code 90s}. {@code option} is named in the error message. */
    public static int seconds(String option, String text) {
        return Durations.seconds(text)
                .orElseThrow(() -> new CliException(
                        CliException.USAGE, option + " must be a duration like 90s, 10m or 1h, not '" + text + "'"));
    }

    /** Formats an ISO 8601 timestamp for display. */
    public static String time(String timestamp) {
        return timestamp.replaceFirst("T", " ").replaceFirst("[.Z].*", "");
    }
}
