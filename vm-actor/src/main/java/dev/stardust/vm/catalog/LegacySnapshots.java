package dev.stardust.vm.catalog;

/** Derives from its message the marks of a snapshot that an older version stored without any. */
final class LegacySnapshots {
    private LegacySnapshots() {}

    static boolean isAutomatic(String message) {
        return message != null
                && (message.startsWith("before it went back to ") || message.startsWith("left behind on "));
    }
}
