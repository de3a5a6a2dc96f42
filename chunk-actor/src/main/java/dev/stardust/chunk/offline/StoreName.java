package dev.stardust.chunk.offline;

import java.io.IOException;
import java.util.regex.Pattern;

/** Validates the names of images and volumes in a local store, which are also used as file names. */
final class StoreName {
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0,127}");

    private StoreName() {}

    /**
     * Returns the name if it is valid.
     *
     * @throws IOException if it is not
     */
    static String require(String name, String what) throws IOException {
        if (!NAME.matcher(name).matches()) {
            throw new IOException("'" + name + "' is not a valid name for " + what
                    + ": use up to 128 letters, digits, '.', '_' and '-', starting with a letter or a digit");
        }
        return name;
    }
}
