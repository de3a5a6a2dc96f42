package dev.stardust.ops.compose;

import dev.stardust.chunk.manifest.Sha256;
import java.util.Collection;
import java.util.Locale;
import java.util.regex.Pattern;

/** Maps the names of a Compose project to names that Stardust allows. */
final class Names {
    static final Pattern NOT_OF_NAMES = Pattern.compile("[^a-z0-9-]");
    static final Pattern NOT_OF_VOLUMES = Pattern.compile("[^a-z0-9_.-]|^[_.-]");
    private static final int HASH_DIGITS = 4;
    private static final int MAX_SECRET = 128;

    private Names() {}

    /**
     * Returns a name in lower case, with '-' for each forbidden character. It ends with a hash if it is too long, or if another
     * name of the project maps to the same.
     */
    static String of(String name, Collection<String> siblings, Pattern forbidden, int maxLength) {
        String plain = plain(name, forbidden);
        boolean shared = !plain.equals(name)
                && siblings.stream()
                        .anyMatch(other ->
                                !other.equals(name) && plain(other, forbidden).equals(plain));
        return shared || plain.length() > maxLength ? hashed(plain, name, maxLength) : plain;
    }

    private static String plain(String name, Pattern forbidden) {
        return forbidden.matcher(name.toLowerCase(Locale.ROOT)).replaceAll("-");
    }

    static String ofSecret(String name) {
        String plain = name.replaceAll("[^A-Za-z0-9._-]", "_");
        return plain.equals(name) && name.length() <= MAX_SECRET ? name : hashed(plain, name, MAX_SECRET);
    }

    static String hashed(String plain, String name, int maxLength) {
        return plain.substring(0, Math.max(0, Math.min(plain.length(), maxLength - HASH_DIGITS - 1))) + "-"
                + Sha256.of(name).substring(0, HASH_DIGITS);
    }
}
