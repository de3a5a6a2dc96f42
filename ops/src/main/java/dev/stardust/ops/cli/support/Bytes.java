package dev.stardust.ops.cli.support;

import java.math.BigDecimal;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/**
 * Parses sizes such as {@code 4096}, {@code 64KiB}, {@code 10g} and {@code 1.5 GB}. All units are powers of 1024.
 */
public final class Bytes implements ITypeConverter<Long> {
    private static final Pattern TEXT =
            Pattern.compile("([0-9]{1,15}(?:\\.[0-9]{1,9}(?= ?[KMGT]))?) ?(B|[KMGT]i?B?)?", Pattern.CASE_INSENSITIVE);
    private static final String UNITS = "bkmgt";

    @Override
    public Long convert(String text) {
        Matcher m = TEXT.matcher(text);
        if (!m.matches()) {
            throw new TypeConversionException(
                    "'" + text + "' is not a size: write it like 4096, 64KiB, 512MiB or 10GiB");
        }
        String unit = m.group(2) == null ? "b" : m.group(2).toLowerCase(Locale.ROOT);
        try {
            return new BigDecimal(m.group(1))
                    .multiply(BigDecimal.valueOf(1L << (10 * UNITS.indexOf(unit.charAt(0)))))
                    .toBigInteger()
                    .longValueExact();
        } catch (ArithmeticException e) {
            throw new TypeConversionException("'" + text + "' is too large");
        }
    }
}
