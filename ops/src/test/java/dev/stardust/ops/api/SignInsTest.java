package dev.stardust.ops.api;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Instant;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class SignInsTest {
    private final String root = "root token";
    private Instant now = Instant.parse("2026-01-01T00:00:00Z");
    private final SignIns signIns = new SignIns(() -> root, () -> now);

    @Test
    void aTicketWorksOnceAndExpires() {
        String ticket = signIns.ticket("mine").token();
        String late = signIns.ticket("mine").token();
        assertEquals(Optional.of("mine"), signIns.redeem(ticket));
        assertEquals(Optional.empty(), signIns.redeem(ticket));
        now = now.plus(SignIns.TICKET_LIFE);
        assertEquals(Optional.empty(), signIns.redeem(late));
    }

    @Test
    void manyTicketsDisplaceOnlyThoseOfTheSameToken() {
        String others = signIns.ticket("other").token();
        String oldest = signIns.ticket("mine").token();
        for (int i = 0; i < SignIns.MAX_TICKETS_PER_TOKEN; i++) {
            signIns.ticket(signIns.session("mine").token());
        }
        assertEquals(Optional.empty(), signIns.redeem(oldest));
        assertEquals(Optional.of("other"), signIns.redeem(others));
    }

    @Test
    void aSessionWorksOnEveryNodeUntilItExpiresOrTheRootTokenChanges() {
        String session = signIns.session("mine").token();
        assertEquals(Optional.of("mine"), new SignIns(() -> root, () -> now).tokenIn(session));
        assertEquals(Optional.empty(), new SignIns(() -> "rotated", () -> now).tokenIn(session));

        now = now.plus(SignIns.SESSION_LIFE).minusSeconds(1);
        String renewed = signIns.session(session).token();
        assertEquals(Optional.of("mine"), signIns.tokenIn(renewed));
        now = now.plusSeconds(1);
        assertEquals(Optional.empty(), signIns.tokenIn(session));
        assertEquals(Optional.empty(), signIns.tokenIn(renewed));
    }

    @Test
    void aChangedSessionIsRefused() {
        String session = signIns.session("mine").token();
        for (int i = 0; i < session.length() - 1; i++) {
            assertEquals(Optional.empty(), signIns.tokenIn(session.substring(0, i)));
            char other = session.charAt(i) == 'A' ? 'B' : 'A';
            assertEquals(Optional.empty(), signIns.tokenIn(session.substring(0, i) + other + session.substring(i + 1)));
        }
    }
}
