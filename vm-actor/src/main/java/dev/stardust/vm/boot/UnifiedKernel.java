package dev.stardust.vm.boot;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.Map;

/**
 * Reads a unified kernel image (UKI): a UEFI executable in PE format whose sections hold a kernel, an initrd and a
 * command line.
 */
final class UnifiedKernel {
    static final String KERNEL = ".linux";
    static final String INITRD = ".initrd";
    static final String WORDS = ".cmdline";
    static final String VERSION = ".uname";

    private static final int PE_AT = 0x3c;
    private static final int PE_MAGIC = 0x4550;
    private static final int PE_HEADER_BYTES = 24;
    private static final long SECTION_BYTES = 40;
    private static final int MAX_SECTIONS = 96;
    private static final int NAME_BYTES = 8;

    private final Path file;
    private final Map<String, Range> sections;

    private record Range(long at, long length) {}

    private UnifiedKernel(Path file, Map<String, Range> sections) {
        this.file = file;
        this.sections = sections;
    }

    /** Reads the section table. A file that is not a PE executable has no sections. */
    static UnifiedKernel open(Path file) throws IOException {
        Map<String, Range> sections = new HashMap<>();
        try (RawDisk in = RawDisk.open(file)) {
            long pe = in.has(PE_AT, Integer.BYTES)
                    ? Integer.toUnsignedLong(in.read(PE_AT, Integer.BYTES).getInt(0))
                    : -1;
            if (in.has(pe, PE_HEADER_BYTES) && in.read(pe, Integer.BYTES).getInt(0) == PE_MAGIC) {
                ByteBuffer header = in.read(pe, PE_HEADER_BYTES).order(ByteOrder.LITTLE_ENDIAN);
                int count = Math.min(MAX_SECTIONS, Short.toUnsignedInt(header.getShort(6)));
                long table = pe + PE_HEADER_BYTES + Short.toUnsignedInt(header.getShort(20));
                for (int i = 0; i < count && in.has(table + i * SECTION_BYTES, SECTION_BYTES); i++) {
                    add(in, in.read(table + i * SECTION_BYTES, (int) SECTION_BYTES), sections);
                }
            }
        }
        return new UnifiedKernel(file, sections);
    }

    private static void add(RawDisk in, ByteBuffer section, Map<String, Range> sections) {
        byte[] bytes = new byte[NAME_BYTES];
        section.get(0, bytes);
        String name = new String(bytes, StandardCharsets.ISO_8859_1).replace("\0", "");
        // Use the smaller size, because sections are padded in the file.
        long length = Math.min(Integer.toUnsignedLong(section.getInt(8)), Integer.toUnsignedLong(section.getInt(16)));
        long at = Integer.toUnsignedLong(section.getInt(20));
        if (length > 0 && in.has(at, length)) {
            sections.putIfAbsent(name, new Range(at, length));
        }
    }

    boolean has(String section) {
        return sections.containsKey(section);
    }

    /** Returns a section as text, or an empty string if it is missing or too long. */
    String text(String section, int maxBytes) throws IOException {
        Range range = sections.get(section);
        if (range == null || range.length() > maxBytes) {
            return "";
        }
        try (RawDisk in = RawDisk.open(file)) {
            byte[] text = in.read(range.at(), (int) range.length()).array();
            return new String(text, StandardCharsets.UTF_8).replace("\0", "").strip();
        }
    }

    /** Copies an existing section to a new file. */
    void copy(String section, Path to) throws IOException {
        Range range = sections.get(section);
        try (FileChannel in = FileChannel.open(file);
                FileChannel out = FileChannel.open(to, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            for (long done = 0; done < range.length(); ) {
                long n = in.transferTo(range.at() + done, range.length() - done, out);
                if (n <= 0) {
                    throw new IOException(file + " was truncated while it was being read");
                }
                done += n;
            }
        }
    }
}
