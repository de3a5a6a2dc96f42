package dev.stardust.vm.worker.export;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

final class GuestHoldTest {
    private final List<String> calls = new ArrayList<>();
    private final GuestHold hold = new GuestHold(() -> calls.add("pause"), () -> calls.add("resume"));

    @Test
    void anExpiredHoldResumesTheGuestAndCannotBeCaptured() {
        hold.begin().run();
        assertFalse(hold.takeOver());
        assertEquals(List.of("pause", "resume"), calls);
    }

    @Test
    void theTimerOfAnEarlierHoldDoesNotResumeTheGuest() {
        Runnable expiry = hold.begin();
        assertTrue(hold.takeOver());
        var unused = hold.begin();
        expiry.run();
        assertEquals(List.of("pause", "pause"), calls);
    }
}
