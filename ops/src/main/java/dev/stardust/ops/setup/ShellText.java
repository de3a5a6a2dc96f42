package dev.stardust.ops.setup;

/** Builds commands that the user can paste into a shell. */
public final class ShellText {
    private ShellText() {}

    public static String quote(Object argument) {
        String text = argument.toString();
        return text.matches("[\\w/.:@=+-]+") ? text : "'" + text.replace("'", "'\\''") + "'";
    }
}
