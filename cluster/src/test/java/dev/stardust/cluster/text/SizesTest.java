package dev.stardust.cluster.text;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.OptionalLong;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class SizesTest {
    @ParameterizedTest
    @CsvSource({
        "512MiB, 512",
        "512 MiB, 512",
        "512M, 512",
        "512m, 512",
        "512MB, 512",
        "512Mi, 512",
        "512, 512",
        "' 512 ', 512",
        "0.5G, 512",
        "0.5 GiB, 512",
        "2g, 2048",
        "524288k, 512",
        "1T, 1048576",
        "1.3G, 1331",
        "100k, 0"
    })
    void parsesCommonSizeNotations(String text, long mib) {
        assertEquals(OptionalLong.of(mib), Sizes.mib(text));
    }

    @ParameterizedTest
    @CsvSource({"4096, 4096", "4096.0, 4096", "7B, 7", "64KiB, 65536", ".5g, 536870912", "1.5 GB, 1610612736"})
    void aNumberWithoutAUnitCanMeanBytes(String text, long bytes) {
        assertEquals(OptionalLong.of(bytes), Sizes.bytes(text));
    }

    @ParameterizedTest
    @CsvSource({"1023, 1023 B", "1536, 1.5 KiB", "1073741824, 1.0 GiB", "1125899906842624, 1024.0 TiB"})
    void formatsInTheLargestUnit(long bytes, String text) {
        assertEquals(text, Sizes.format(bytes));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "M", "-5M", "1,5G", "512 bytes", "512B", "1e3M", "0x10M", "5M5", "9999999999999M"})
    void rejectsOtherText(String text) {
        assertEquals(OptionalLong.empty(), Sizes.mib(text));
    }
}
