package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.OptionalLong;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class MemorySizeTest {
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
        assertEquals(OptionalLong.of(mib), MemorySize.mib(text));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "M", "-5M", "1,5G", "512 bytes", "512B", "1e3M", "0x10M", "5M5", "9999999999999M"})
    void rejectsOtherText(String text) {
        assertEquals(OptionalLong.empty(), MemorySize.mib(text));
    }
}
