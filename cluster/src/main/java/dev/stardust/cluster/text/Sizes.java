package dev.stardust.cluster.text;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.Locale;
import java.util.OptionalLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses and formats sizes such as {@code 64KiB}, {@code 256M}, {@code 0.5g} and {@code 1.5 GB}. All units are powers
 * of 1024, as in Docker and QEMU.
 */
public final class Sizes {
    /** A decimal number without a sign or an exponent, as a regular expression. */
    public static final String NUMBER = "[0-9]{1,15}(?:\\.[0-9]{0,9})?|\\.[0-9]{1,9}";

    private static final Pattern SIZE =
            Pattern.compile("(" + NUMBER + ") ?(?:b|([kmgt])i?b?)?", Pattern.CASE_INSENSITIVE);
    private static final String PREFIXES = "KMGT";
    private static final long MIB = 1L << 20;

    private Sizes() {}

    /** Returns a size in bytes, or empty for other text. A number without a unit means bytes, and must be whole. */
    public static OptionalLong bytes(String text) {
        Matcher size = SIZE.matcher(text.strip());
        if (!size.matches()) {
            return OptionalLong.empty();
        }
        BigDecimal bytes = new BigDecimal(size.group(1));
        if (size.group(2) != null) {
            int power = PREFIXES.indexOf(size.group(2).toUpperCase(Locale.ROOT)) + 1;
            bytes = bytes.multiply(BigDecimal.valueOf(1L << (10 * power))).setScale(0, RoundingMode.DOWN);
        }
        try {
            return OptionalLong.of(bytes.longValueExact());
        } catch (ArithmeticException e) {
            return OptionalLong.empty();
        }
    }

    /**
     * Returns a size rounded to whole MiB, or empty for other text. A number without a unit means MiB. The unit B is
     * rejected, because it is most likely a mistyped MB or GB.
     */
    public static OptionalLong mib(String text) {
        Matcher size = SIZE.matcher(text.strip());
        boolean hasPrefix = size.matches() && size.group(2) != null;
        return bytes(hasPrefix ? text : text.strip() + "M").stream()
                .map(bytes -> bytes / MIB + (bytes % MIB >= MIB / 2 ? 1 : 0))
                .findAny();
    }

    /** Formats bytes in the largest unit that keeps the number at least 1. */
    public static String format(long bytes) {
        if (bytes < 1024) {
            return bytes + " B";
        }
        double value = bytes;
        int prefix = -1;
        while (value >= 1024 && prefix < PREFIXES.length() - 1) {
            value /= 1024;
            prefix++;
        }
        return String.format(Locale.ROOT, "%.1f %ciB", value, PREFIXES.charAt(prefix));
    }
}
