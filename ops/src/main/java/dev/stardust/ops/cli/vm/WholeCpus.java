package dev.stardust.ops.cli.vm;

import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/**
 * Parses {@code --cpus}. Docker allows fractions, so {@code 2.0} is accepted and {@code 0.5} gets a clear error.
 */
public final class WholeCpus implements ITypeConverter<Integer> {
    @Override
    public Integer convert(String text) {
        try {
            return Integer.valueOf(text.replaceFirst("\\.0*$", ""));
        } catch (NumberFormatException e) {
            throw new TypeConversionException("a VM needs a whole number of CPUs, like 1 or 2, not '" + text + "'");
        }
    }
}
