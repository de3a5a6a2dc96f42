package dev.stardust.ops.cli;

import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** A number of CPUs. Container tools take shares of one, so people type {@code 2.0} and {@code 0.5}. */
final class WholeCpus implements ITypeConverter<Integer> {
    @Override
    public Integer convert(String text) {
        try {
            return Integer.valueOf(text.replaceFirst("\\.0*$", ""));
        } catch (NumberFormatException e) {
            throw new TypeConversionException("a VM has whole CPUs: give a number like 1 or 2, not '" + text + "'");
        }
    }
}
