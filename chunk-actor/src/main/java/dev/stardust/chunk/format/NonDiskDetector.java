package dev.stardust.chunk.format;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Recognizes files that are clearly not disk images by their first bytes, such as an error page that a server sent
 * instead of an image. The import error can then name the actual file type.
 */
final class NonDiskDetector {
    private static final String CONVERT = ": convert it first with 'qemu-img convert -O qcow2'";
    private static final Map<String, String> SIGNATURES = new LinkedHashMap<>();

    static {
        SIGNATURES.put("<!doctype html", "a web page");
        SIGNATURES.put("<html", "a web page");
        SIGNATURES.put("<?xml", "an XML document");
        SIGNATURES.put("{\"", "a JSON document");
        SIGNATURES.put("#!", "a script");
        SIGNATURES.put("-----begin ", "a key, a certificate or a signature");
        SIGNATURES.put("%pdf-", "a PDF document");
        SIGNATURES.put("\u007felf", "a Linux program");
        SIGNATURES.put("!<arch>\ndebian", "a Debian package");
        SIGNATURES.put("\u00ed\u00ab\u00ee\u00db", "an RPM package");
        SIGNATURES.put("7z\u00bc\u00af'\u001c", "a 7-Zip archive: unpack it first");
        SIGNATURES.put("rar!\u001a\u0007", "a RAR archive: unpack it first");
        SIGNATURES.put("qed\0", "a disk in QEMU's old QED format" + CONVERT);
        SIGNATURES.put("withoutfreespace", "a Parallels disk" + CONVERT);
        SIGNATURES.put("withoufrespacext", "a Parallels disk" + CONVERT);
        SIGNATURES.put("mswim\0", "a Windows installer image (WIM)");
        SIGNATURES.put("sqlite format 3\0", "a database");
        SIGNATURES.put("\u0089png", "a picture");
        SIGNATURES.put("\u00ff\u00d8\u00ff", "a picture");
    }

    private static final int PROBE_BYTES = 4096;
    private static final int SHOWN = 40;

    /** Larger files are never rejected merely for being text. */
    private static final long MOST_TEXT_BYTES = 64 << 10;

    /** Plain text, such as a server's error message. */
    private static final Pattern TEXT = Pattern.compile("[\\t\\n\\r -~\u0080-\u00ff]+");

    private NonDiskDetector() {}

    /** Returns a description of the file's apparent type, or empty if it may be a disk. */
    static Optional<String> apparentType(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            long size = Files.size(file);
            byte[] bytes = in.readNBytes(PROBE_BYTES);
            String text = new String(bytes, StandardCharsets.ISO_8859_1)
                    .replaceFirst("^\u00ef\u00bb\u00bf", "") // the UTF-8 byte order mark
                    .stripLeading();
            String begin = text.toLowerCase(Locale.ROOT);
            return SIGNATURES.entrySet().stream()
                    .filter(known -> begin.startsWith(known.getKey().toLowerCase(Locale.ROOT)))
                    .map(Map.Entry::getValue)
                    .findFirst()
                    .or(() -> size > MOST_TEXT_BYTES ? Optional.empty() : text(bytes, text));
        }
    }

    private static Optional<String> text(byte[] bytes, String text) {
        if (!TEXT.matcher(text).matches() || !isUtf8(bytes)) {
            return Optional.empty();
        }
        String line = text.lines().findFirst().orElse("").replaceAll("[^ -~]", "?");
        return Optional.of("a text file that begins with '" + line.substring(0, Math.min(line.length(), SHOWN)) + "'");
    }

    /** Tolerates a truncated last character. */
    private static boolean isUtf8(byte[] bytes) {
        String text = new String(bytes, StandardCharsets.UTF_8);
        int wrong = text.indexOf('\ufffd');
        return wrong < 0 || wrong >= text.length() - 3;
    }
}
