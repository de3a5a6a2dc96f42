package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Instant;
import org.junit.jupiter.api.Test;

class SignOutEntryTest {
    private static final Instant EXPIRY = Instant.parse("2026-01-01T00:00:00.000001Z");

    @Test
    void aStoredEntryNamesExactlyItsSessions() {
        SignOutEntry entry = Kind.SIGN_OUTS.read("{\"expiriesUs\":[1767225600000001]}");
        assertEquals(SignOutEntry.NONE.with(EXPIRY), entry);
        assertTrue(entry.includes(EXPIRY));
        assertFalse(entry.includes(EXPIRY.minusNanos(1_000)));
    }

    @Test
    void manySignOutsKeepTheEntrySmallAndReviveNoSession() {
        SignOutEntry entry = SignOutEntry.NONE;
        for (int i = 0; i <= 2 * SignOutEntry.LIMIT; i++) {
            entry = entry.with(EXPIRY.plusSeconds(i));
        }
        assertEquals(SignOutEntry.LIMIT, entry.expiriesUs().size());
        assertTrue(entry.includes(EXPIRY));
        assertFalse(entry.includes(EXPIRY.plusSeconds(3 * SignOutEntry.LIMIT)));
    }
}
