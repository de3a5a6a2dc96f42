package dev.stardust.chaos.bench;

/**
 * Joins the serial logs that a migrating VM leaves on each host. A host's log may start with the guest's earlier
 * output, or contain only the output since the guest arrived.
 */
final class SerialHistory {
    private final StringBuilder before = new StringBuilder();

    /** Records the final log of the host that the guest is leaving. */
    void leave(String text) {
        String all = with(text);
        before.setLength(0);
        before.append(all);
    }

    /** Returns the complete output, given the log of the current host. */
    String with(String text) {
        if (!before.isEmpty() && text.startsWith(firstLine())) {
            return text;
        }
        return before + text;
    }

    private String firstLine() {
        int end = before.indexOf("\n");
        return before.substring(0, end < 0 ? before.length() : end);
    }
}
