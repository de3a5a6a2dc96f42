package dev.stardust.chaos.lab;

import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A console line that reports the progress of a lab test case: {@code case NAME begin}, {@code case NAME ok DETAIL} or
 * {@code case NAME FAILED DETAIL}. Only these lines determine the result. Guest output is prefixed with {@code |}, so a
 * guest cannot forge one.
 *
 * @param name the case's name, of lower-case letters, digits and dashes
 * @param detail one line, which may be empty
 */
record Marker(String name, Kind kind, String detail) {
    enum Kind {
        BEGIN("begin"),
        OK("ok"),
        FAILED("FAILED");

        private final String word;

        Kind(String word) {
            this.word = word;
        }

        private static Kind of(String word) {
            for (Kind kind : values()) {
                if (kind.word.equals(word)) {
                    return kind;
                }
            }
            throw new IllegalArgumentException(word);
        }
    }

    /** DOTALL lets the detail contain characters that Java, unlike a console, treats as line terminators. */
    private static final Pattern LINE =
            Pattern.compile("case ([a-z0-9-]+) (begin|ok|FAILED)(?: (.*))?", Pattern.DOTALL);

    Marker {
        detail = detail.replaceAll("\\s+", " ").strip();
    }

    /** Parses a console line. Returns empty if it is not a marker. */
    static Optional<Marker> parse(String line) {
        Matcher m = LINE.matcher(line.strip());
        return m.matches()
                ? Optional.of(new Marker(m.group(1), Kind.of(m.group(2)), m.group(3) == null ? "" : m.group(3)))
                : Optional.empty();
    }

    /** The marker as a line, without a terminator. */
    String line() {
        return ("case " + name + " " + kind.word + " " + detail).strip();
    }
}
