package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine.TypeConversionException;

class BytesTest {
    @ParameterizedTest
    @CsvSource({"4096, 4096", "7B, 7", "64KiB, 65536", "32m, 33554432", "1Gi, 1073741824", "1.5 GB, 1610612736"})
    void parsesSizesWithUnits(String text, long bytes) {
        assertEquals(bytes, new Bytes().convert(text));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "-1", "1.5", "1x", "999999999999999T"})
    void rejectsInvalidSizes(String text) {
        assertThrows(TypeConversionException.class, () -> new Bytes().convert(text));
    }
}
