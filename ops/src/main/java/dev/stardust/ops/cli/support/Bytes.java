package dev.stardust.ops.cli.support;

import dev.stardust.cluster.text.Sizes;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Converts an option with a size. A number without a unit means bytes. */
public final class Bytes implements ITypeConverter<Long> {
    @Override
    public Long convert(String text) {
        return Sizes.bytes(text)
                .orElseThrow(() -> new TypeConversionException(
                        "'" + text + "' is not a size, or is too large: write it like 4096, 64KiB, 512MiB or 10GiB"));
    }
}
