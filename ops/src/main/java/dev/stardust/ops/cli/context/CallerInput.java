package dev.stardust.ops.cli.context;

import dev.stardust.chunk.format.GuestText;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Reads the caller's arguments and environment as {@link GuestText}. The JVM's own copies depend on the locale, and
 * lack the bytes that it cannot decode.
 */
public final class CallerInput {
    /** {@code jvm.sh} replaces the caller's LC_ALL. It keeps the value here after a '=', or nothing if it was unset. */
    private static final String SAVED_LOCALE = "STARDUST_CALLER_LC_ALL";

    private CallerInput() {}

    /** Returns the exact form of the arguments that {@code main} received. */
    public static String[] arguments(String[] decoded) {
        if (isAscii(decoded)) {
            return decoded;
        }
        List<String> all = ofProcess("cmdline");
        return all.size() <= decoded.length
                ? decoded
                : all.subList(all.size() - decoded.length, all.size()).toArray(String[]::new);
    }

    private static boolean isAscii(String[] texts) {
        for (char character : String.join("", texts).toCharArray()) {
            if (character >= 0x80) {
                return false;
            }
        }
        return true;
    }

    /** Returns the variables of the current command's caller. */
    public static Map<String, String> environment() {
        CliContext context = CliContext.current();
        if (!context.ownsProcess()) {
            return context.environment();
        }
        List<String> exact = ofProcess("environ");
        Map<String, String> all = exact.isEmpty() ? new HashMap<>(context.environment()) : variables(exact);
        String locale = all.remove(SAVED_LOCALE);
        if (locale != null) {
            all.compute("LC_ALL", (name, replaced) -> locale.isEmpty() ? null : locale.substring(1));
        }
        return all;
    }

    /** Splits texts that each end with a NUL. */
    static List<String> texts(byte[] bytes) {
        List<String> texts = List.of(GuestText.of(bytes).split("\0", -1));
        return texts.subList(0, texts.size() - 1);
    }

    /** Parses texts of the form {@code NAME=VALUE}. The first value of a name counts, as for {@code getenv}. */
    static Map<String, String> variables(List<String> texts) {
        Map<String, String> variables = new HashMap<>();
        for (String text : texts) {
            String[] pair = text.split("=", 2);
            if (pair.length == 2) {
                variables.putIfAbsent(pair[0], pair[1]);
            }
        }
        return variables;
    }

    /** Returns no texts on a system without /proc. */
    private static List<String> ofProcess(String file) {
        try {
            return texts(Files.readAllBytes(Path.of("/proc/self", file)));
        } catch (IOException e) {
            return List.of();
        }
    }
}
