package dev.stardust.hypervisor.libc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

final class JvmOptionsTest {
    @Test
    void nativeAccessOptionsAreAddedOnlyForNewJvms() {
        assertEquals(3, JvmOptions.ofNative(23).size());
        assertTrue(JvmOptions.ofNative(25).contains("--enable-native-access=ALL-UNNAMED"));
    }
}
