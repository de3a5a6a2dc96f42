package dev.stardust.hypervisor.machine;

import java.nio.ByteOrder;
import java.util.HashMap;
import java.util.Map;
import java.util.zip.CRC32C;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Parses a saved machine state written by {@link StateWriter}. It validates the whole state before any section is used.
 */
final class StateReader {
    private static final ByteOrder LE = ByteOrder.LITTLE_ENDIAN;

    private record Key(StateSection section, int instance) {}

    private final Map<Key, DirectBuffer> sections = new HashMap<>();

    /**
     * Validates a state and indexes its sections.
     *
     * @throws MachineException if the state is corrupt or has an unknown version
     */
    StateReader(MachineState state) {
        byte[] bytes = state.bytes();
        UnsafeBuffer in = new UnsafeBuffer(bytes);
        check(
                bytes.length >= StateWriter.HEADER_SIZE + StateWriter.CRC_SIZE
                        && in.getLong(0, LE) == StateWriter.MAGIC,
                "has an invalid header: the data is damaged or is not a machine state");
        int version = in.getInt(8, LE);
        check(
                version == StateWriter.VERSION,
                "has version " + version + ", but this Stardust release supports only version " + StateWriter.VERSION);
        int end = bytes.length - StateWriter.CRC_SIZE;
        CRC32C crc = new CRC32C();
        crc.update(bytes, 0, end);
        check((int) crc.getValue() == in.getInt(end, LE), "is damaged: its checksum is wrong");
        int position = StateWriter.HEADER_SIZE;
        int count = in.getInt(12, LE);
        for (int i = 0; i < count; i++) {
            check(end - position >= StateWriter.SECTION_HEADER_SIZE, "is damaged: it ends inside a section");
            StateSection section = StateSection.of(in.getInt(position, LE));
            check(section != null, "has an unknown section " + in.getInt(position, LE));
            int length = in.getInt(position + 8, LE);
            int start = position + StateWriter.SECTION_HEADER_SIZE;
            check(length >= 0 && length <= end - start, "is damaged: it ends inside a section");
            check(
                    section.takes(length),
                    "has a section " + section + " of " + length + " bytes, which is an invalid size");
            Key key = new Key(section, in.getInt(position + 4, LE));
            check(sections.put(key, new UnsafeBuffer(bytes, start, length)) == null, "has " + key + " twice");
            position = start + StateWriter.padded(length);
            check(position <= end, "is damaged: it ends inside a section");
        }
        check(position == end, "has unexpected bytes after its last section");
    }

    /** Returns the bytes of a section, and throws if the section is missing. */
    DirectBuffer section(StateSection section, int instance) {
        DirectBuffer bytes = sections.get(new Key(section, instance));
        check(bytes != null, "lacks its section " + section + " " + instance);
        return bytes;
    }

    /** Like {@link #section}, but returns a copy. */
    byte[] bytes(StateSection section, int instance) {
        DirectBuffer found = section(section, instance);
        byte[] copy = new byte[found.capacity()];
        found.getBytes(0, copy);
        return copy;
    }

    boolean has(StateSection section) {
        return sections.containsKey(new Key(section, 0));
    }

    private static void check(boolean ok, String what) {
        if (!ok) {
            throw new MachineException("the saved machine state " + what);
        }
    }
}
