package dev.stardust.hypervisor.libc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.Test;

final class JvmOptionsTest {
    @Test
    void threadLimitsNeverEnlargeThePoolsOfASmallHost() {
        assertEquals(List.of(), JvmOptions.ofThreadLimits(16));
        assertTrue(
                JvmOptions.ofThreadLimits(256).contains("-Djava.util.concurrent.ForkJoinPool.common.parallelism=16"));
    }

    @Test
    void nativeAccessOptionsAreAddedOnlyForNewJvms() {
        assertEquals(3, JvmOptions.ofNative(23).size());
        assertTrue(JvmOptions.ofNative(25).contains("--enable-native-access=ALL-UNNAMED"));
    }
}
