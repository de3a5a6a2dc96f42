package dev.stardust.ops.cli;

/** Replaces control characters in untrusted text, so that the text cannot send escape sequences to the terminal. */
final class Printable {
    private Printable() {}

    static String of(String text) {
        return text.replaceAll("\\p{Cntrl}", "?");
    }
}
