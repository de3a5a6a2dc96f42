package dev.stardust.vm.machine.selftest.worker;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** The output of the self-test's guest or process. Both report in lines of the form {@code selftest:KEY:VALUE}. */
@RunsIn(BOTH)
public record Transcript(String text) {
    public static final String CONSOLE_FILE = "console";
    static final String ROUND = "round";
    static final String VECTORS = "vectors";
    public static final String STAGE = "stage";
    public static final String PASSED = "passed";
    /** One of the guest's checks failed. */
    public static final String FAILED = "failed";
    /** The VMM reported an error, or the guest crashed. */
    public static final String ERROR = "error";

    private static final int MAX_BYTES = 1 << 20;
    private static final int MAX_VALUE = 300;
    private static final int TAIL = 8_000;

    /** A missing file is empty. Unprintable characters are dropped, because the text reaches terminals. */
    public static Transcript read(Path file) throws IOException {
        if (!Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
            return new Transcript("");
        }
        try (InputStream in = Files.newInputStream(file)) {
            return new Transcript(
                    new String(in.readNBytes(MAX_BYTES), StandardCharsets.ISO_8859_1).replaceAll("[^ -~\n]", ""));
        }
    }

    static String line(String key, String value) {
        return "selftest:" + key + ":" + value;
    }

    /** Returns the values of the complete lines with this key. */
    public List<String> values(String key) {
        String prefix = line(key, "");
        return text.substring(0, text.lastIndexOf('\n') + 1)
                .lines()
                .filter(line -> line.startsWith(prefix))
                .map(line -> line.substring(prefix.length(), Math.min(line.length(), prefix.length() + MAX_VALUE)))
                .toList();
    }

    public Optional<String> last(String key) {
        return values(key).stream().reduce((earlier, later) -> later);
    }

    public String tail() {
        return text.substring(Math.max(0, text.length() - TAIL));
    }
}
