package dev.stardust.hypervisor.memory;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;

/**
 * Reads the lines of {@code /proc/PID/maps} or {@code smaps}. An image chooses the names of mapped files, and the kernel
 * escapes only their line feeds. A line therefore ends only at a line feed, and each byte becomes one character.
 */
final class MapsReader {
    private final InputStream in;
    private final byte[] buffer = new byte[8192];
    private int position;
    private int limit;

    MapsReader(InputStream in) {
        this.in = in;
    }

    /** Returns whether a mapping's first line has the permissions of a DAX window. Guest RAM never has them. */
    static boolean isReadOnlyShared(String header) {
        return header.startsWith(" r--s ", header.indexOf(' '));
    }

    /** Returns null after the last complete line. */
    String readLine() throws IOException {
        StringBuilder line = new StringBuilder();
        while (limit >= 0) {
            int start = position;
            while (position < limit && buffer[position] != '\n') {
                position++;
            }
            line.append(new String(buffer, start, position - start, StandardCharsets.ISO_8859_1));
            if (position++ < limit) {
                return line.toString();
            }
            position = 0;
            limit = in.read(buffer);
        }
        return null;
    }
}
