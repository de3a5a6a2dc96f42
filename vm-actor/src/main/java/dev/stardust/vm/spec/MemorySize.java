package dev.stardust.vm.spec;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.Locale;
import java.util.OptionalLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses memory and disk sizes such as {@code 256MiB}, {@code 256M} and {@code 0.5g}. Units are binary, as in Docker
 * and QEMU. A number without a unit means MiB.
 */
public final class MemorySize {
    private static final Pattern FORM =
            Pattern.compile("([0-9]{1,12}(?:\\.[0-9]{1,9})?) ?(?:([kmgt])(?:i?b|i)?)?", Pattern.CASE_INSENSITIVE);

    private static final String UNITS = "kmgt";
    private static final BigDecimal KIB = BigDecimal.valueOf(1024);

    private MemorySize() {}

    /** Returns the size rounded to whole MiB, or empty if the text is not a size. */
    public static OptionalLong mib(String text) {
        Matcher form = FORM.matcher(text.strip());
        if (!form.matches()) {
            return OptionalLong.empty();
        }
        String unit = form.group(2) == null ? "m" : form.group(2).toLowerCase(Locale.ROOT);
        BigDecimal mib = new BigDecimal(form.group(1))
                .multiply(KIB.pow(UNITS.indexOf(unit)))
                .divide(KIB);
        return OptionalLong.of(mib.setScale(0, RoundingMode.HALF_UP).longValueExact());
    }
}
