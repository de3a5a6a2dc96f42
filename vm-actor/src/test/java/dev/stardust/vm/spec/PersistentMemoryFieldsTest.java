package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class PersistentMemoryFieldsTest {
    private static PersistentMemory parse(String fields) {
        return DeploymentSpec.parse("d.yaml", "{name: d, vms: [{name: x, " + fields + "}]}")
                .vms()
                .get(0)
                .extras()
                .persistentMemory();
    }

    @Test
    void defaultsReserveTheWholeGrowth() {
        assertNull(parse("secureBoot: false"));
        assertEquals(new PersistentMemory(64, 64, 0, false, 30, false, null), parse("persistentMemory: 64MiB"));
        assertEquals(
                new PersistentMemory(64, 1024, 960, false, 30, false, null),
                parse("persistentMemory: '64MiB,max=1GiB'"));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "'64MiB,max=1GiB,reserve=0,durability=replicated,saveEvery=5m'",
                "'max=1g, size=64, reserve=0MiB, durability=replicated, saveEvery=4m60s'",
                "{size: 64MiB, max: 1GiB, reserve: 0, durability: replicated, saveEvery: 5m}"
            })
    void stringAndMapAreEquivalent(String value) {
        assertEquals(
                new PersistentMemory(64, 1024, 0, true, 300, true, null),
                parse("balloon: true, secureBoot: true, persistentMemory: " + value));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
            persistentMemory: 0                      | persistentMemory.size: expected
            persistentMemory: 1TiB                   | persistentMemory.size: expected
            persistentMemory: null                   | persistentMemory.size: expected
            persistentMemory: [64]                   | got a list
            persistentMemory: {max: 64}              | size: missing required field
            persistentMemory: "64,max=32"            | a max of at least the size
            persistentMemory: "64,max"               | a max of at least the size
            persistentMemory: "64,max=96,max=96"     | duplicate field
            persistentMemory: "64,max=96,reserve=33" | at most max minus size
            persistentMemory: "64,max=96,reserve=31" | add the balloon
            persistentMemory: "64,durability=safe"   | local or replicated
            persistentMemory: "64,saveEvery=0s"      | from 1s to 24h
            persistentMemory: "64,saveEvery=25h"     | from 1s to 24h
            persistentMemory: "64,saveevery=1s"      | did you mean saveEvery?
            persistentMemory: "64,max=16GiB"         | set at least 352MiB
            persistentMemory: 64, base: warm         | base, snapshot or bundle
            secureBoot: true                         | add persistent memory
            """)
    void invalidSettingsNameTheCause(String fields, String cause) {
        String message = assertThrows(SpecException.class, () -> parse(fields)).getMessage();
        assertTrue(message.contains(cause), message);
    }
}
