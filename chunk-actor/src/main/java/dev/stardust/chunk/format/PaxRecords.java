package dev.stardust.chunk.format;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Parses and encodes the records of a tar pax header: {@code LENGTH KEY=VALUE\n}. Extended attributes use the key
 * {@code SCHILY.xattr.NAME}, and their values are arbitrary bytes.
 */
final class PaxRecords {
    private static final String PREFIX = "SCHILY.xattr.";
    private static final int MAX_VALUE_BYTES = 65_536;
    private static final int MAX_NAME_BYTES = 255;

    private PaxRecords() {}

    /** Returns the values by key. The last record of a key wins. */
    static Map<String, byte[]> read(byte[] records) throws BadArchiveException {
        Map<String, byte[]> values = new LinkedHashMap<>();
        for (int at = 0; at < records.length; ) {
            int space = indexOf(records, (byte) ' ', at, records.length);
            int length = space < 0 ? -1 : number(records, at, space);
            if (length <= space - at + 1 || length > records.length - at) {
                throw new BadArchiveException("a pax header is damaged");
            }
            int end = at + length - 1;
            int equals = indexOf(records, (byte) '=', space + 1, end);
            if (equals > 0) {
                String key = new String(records, space + 1, equals - space - 1, StandardCharsets.UTF_8);
                values.put(key, Arrays.copyOfRange(records, equals + 1, end));
            }
            at += length;
        }
        return values;
    }

    /** Copies the extended attributes from parsed records into {@code xattrs}. */
    static void addXattrs(Map<String, byte[]> xattrs, Map<String, byte[]> values) throws BadArchiveException {
        for (Map.Entry<String, byte[]> value : values.entrySet()) {
            if (value.getKey().startsWith(PREFIX)) {
                String name = value.getKey().substring(PREFIX.length());
                if (name.isEmpty() || name.length() > MAX_NAME_BYTES || value.getValue().length > MAX_VALUE_BYTES) {
                    throw new BadArchiveException("the extended attribute '" + name
                            + "' has an empty or overlong name, or an overlong value");
                }
                xattrs.put(name, value.getValue());
            }
        }
    }

    /** The record of an extended attribute. */
    static byte[] xattr(String name, byte[] value) {
        return record(PREFIX + name, value);
    }

    /** Encodes a field that does not fit in a plain tar header. */
    static byte[] of(String key, Object value) {
        return record(key, FileNames.bytes(value.toString()));
    }

    private static byte[] record(String key, byte[] value) {
        byte[] keyBytes = key.getBytes(StandardCharsets.UTF_8);
        // The length counts its own digits.
        int rest = 1 + keyBytes.length + 1 + value.length + 1;
        int length = rest + Integer.toString(rest).length();
        length = rest + Integer.toString(length).length();
        ByteArrayOutputStream record = new ByteArrayOutputStream();
        record.writeBytes((length + " ").getBytes(StandardCharsets.US_ASCII));
        record.writeBytes(keyBytes);
        record.write('=');
        record.writeBytes(value);
        record.write('\n');
        return record.toByteArray();
    }

    private static int number(byte[] bytes, int from, int to) {
        int number = 0;
        for (int i = from; i < to; i++) {
            if (bytes[i] < '0' || bytes[i] > '9' || number > 100_000_000) {
                return -1;
            }
            number = 10 * number + bytes[i] - '0';
        }
        return number;
    }

    private static int indexOf(byte[] bytes, byte wanted, int from, int to) {
        for (int i = from; i < to; i++) {
            if (bytes[i] == wanted) {
                return i;
            }
        }
        return -1;
    }
}
