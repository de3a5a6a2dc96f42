package dev.stardust.ops.cli.support;

import java.util.regex.Pattern;

/**
 * Replaces control characters in untrusted text, so that the text cannot send escape sequences to the terminal.
 */
public final class Printable {
    /** Includes the 8-bit controls, and the characters that change the direction of the text. */
    private static final Pattern CONTROL = Pattern.compile("[\\p{Cc}\\u202a-\\u202e\\u2066-\\u2069]");

    private Printable() {}

    public static String of(String text) {
        return CONTROL.matcher(text).replaceAll("?");
    }

    /** Escapes the control characters that JSON allows in a string. */
    public static String ofJson(String json) {
        return CONTROL.matcher(json).replaceAll(found -> {
            int code = found.group().charAt(0);
            return code < ' ' ? found.group() : "\\\\u%04x".formatted(code);
        });
    }
}
