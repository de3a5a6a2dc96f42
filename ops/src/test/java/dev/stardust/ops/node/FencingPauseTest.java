package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class FencingPauseTest {
    @Test
    void hostThatIsDownDoesNotKeepOthersSuspended() {
        List<String> calls = new ArrayList<>();
        Runnable down = () -> {
            throw new IllegalStateException("down");
        };
        try (FencingPause pause = new FencingPause()) {
            pause.addHost(() -> calls.add("suspend a"), () -> calls.add("resume a"));
            pause.addHost(down, down);
            pause.addHost(() -> calls.add("suspend c"), () -> calls.add("resume c"));
            assertThrows(IllegalStateException.class, pause::renew);
        }
        assertEquals(List.of("suspend a", "resume a", "resume c"), calls);
    }
}
