package dev.stardust.ops.cli.terminal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Test;

class DetachKeysTest {

    @Test
    void controlPControlQIsFoundAndNothingElseIsLost() {
        DetachKeys keys = new DetachKeys();
        assertEquals("a", passed(keys, "a\20"));
        assertEquals("\20b", passed(keys, "b"));
        assertEquals("\20", passed(keys, "\20\20"));
        assertFalse(keys.found());
        assertEquals("", passed(keys, "\21rest"));
        assertTrue(keys.found());
    }

    private static String passed(DetachKeys keys, String typed) {
        return new String(keys.pass(typed.getBytes(StandardCharsets.US_ASCII)), StandardCharsets.US_ASCII);
    }
}
