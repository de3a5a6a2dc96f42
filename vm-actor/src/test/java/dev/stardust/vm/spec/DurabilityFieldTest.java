package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DurabilityFieldTest {
    private static MachineOptions parse(String fields) {
        return DeploymentSpec.parse("d.yaml", "{name: d, vms: [{name: x, " + fields + "}]}")
                .vms()
                .get(0)
                .extras();
    }

    @Test
    void disksAreLocalByDefault() {
        assertFalse(parse("image: a").replicatesDisks());
        assertEquals(parse("image: a"), parse("image: a, durability: local"));
        assertTrue(parse("image: a, restart: always, durability: replicated").replicatesDisks());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
            image: a, durability: safe                                                | local or replicated
            image: a, durability: replicated                                          | would never fail over
            durability: replicated                                                    | it has no writable one
            disks: [{image: a, readonly: true}], durability: replicated               | it has no writable one
            image: a, durability: replicated, restart: always, restartFrom: snapshot  | remove 'restartFrom'
            """)
    void invalidCombinationsAreRejected(String fields, String expected) {
        String message = assertThrows(SpecException.class, () -> parse(fields)).getMessage();
        assertTrue(message.contains(expected), message);
    }
}
