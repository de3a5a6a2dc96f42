package dev.stardust.cluster.kv;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.LeaseKeeperCore.Effect;
import java.util.List;
import org.junit.jupiter.api.Test;

class LeaseKeeperCoreTest {
    private static final long MS = 1_000_000;

    private int requests;
    private final LeaseKeeperCore core = new LeaseKeeperCore("l", "alive/h", "boot", 1000, () -> "r" + requests++);

    private Effect.Send send(long nowMs) {
        List<Effect> effects = core.tick(nowMs * MS);
        assertEquals(1, effects.size());
        return assertInstanceOf(Effect.Send.class, effects.get(0));
    }

    @Test
    void theFirstRequestGrantsAndLaterOnesRenewOnlyWhatWasGranted() {
        Effect.Send grant = send(0);
        assertEquals(
                List.of(new Op.LeaseRenew("l", 1000), new Op.Put("alive/h", "boot", "l")),
                grant.txn().then());
        core.answered(grant.attempt(), true);
        Effect.Send renewal = send(250);
        assertEquals(
                List.of(new Compare.LeaseAlive("l"), new Compare.HasValue("alive/h", "boot")),
                renewal.txn().when());
        assertEquals(List.of(new Op.LeaseRenew("l", 1000)), renewal.txn().then());
    }

    @Test
    void renewsEveryQuarterTtlWithoutResponses() {
        send(0);
        assertEquals(List.of(), core.tick(249 * MS));
        send(250);
        send(500);
        assertEquals(List.of(), core.tick(501 * MS));
    }

    @Test
    void validityCountsFromSendTime() {
        Effect.Send grant = send(0);
        assertEquals(List.of(), core.tick(200 * MS));
        assertEquals(List.of(new Effect.Confirmed(1000 * MS)), core.answered(grant.attempt(), true));
    }

    @Test
    void reorderedResponsesNeverShortenValidity() {
        core.answered(send(0).attempt(), true);
        Effect.Send early = send(250);
        Effect.Send late = send(500);
        assertEquals(List.of(new Effect.Confirmed(1500 * MS)), core.answered(late.attempt(), true));
        assertEquals(List.of(), core.answered(early.attempt(), true));
    }

    @Test
    void anUnknownOutcomeConfirmsNothing() {
        Effect.Send grant = send(0);
        core.failed(grant.attempt());
        assertEquals(List.of(), core.answered(grant.attempt(), true));
    }

    @Test
    void refusedRenewalLosesLeaseAndRequestsNewOne() {
        core.answered(send(0).attempt(), true);
        Effect.Send renewal = send(250);
        Effect.Send other = send(500);
        assertEquals(List.of(new Effect.Lost()), core.answered(renewal.attempt(), false));
        assertEquals(List.of(), core.answered(other.attempt(), true), "sent for the lost lease");
        Effect.Send again = send(501);
        assertEquals(List.of(new Compare.Absent("removed/h")), again.txn().when());
        assertEquals(List.of(new Effect.Confirmed(1501 * MS)), core.answered(again.attempt(), true));
    }

    @Test
    void aLongerLeaseIsRequestedAtOnceAndTheRefusalOfAnEarlierRenewalIsNoLoss() {
        core.answered(send(0).attempt(), true);
        Effect.Send earlier = send(250);
        Compare current = new Compare.AtRevision("settings/lease", 5);
        core.use(new LeaseLength(8000, List.of(current)));
        assertEquals(List.of(), core.answered(earlier.attempt(), false));
        Effect.Send longer = send(260);
        assertTrue(longer.txn().when().contains(current));
        assertEquals(List.of(new Effect.Confirmed(8260 * MS)), core.answered(longer.attempt(), true));
    }

    @Test
    void aShorterLeaseNeverEndsBeforeTheConfirmedTime() {
        core.answered(send(0).attempt(), true);
        core.use(new LeaseLength(200, List.of()));
        assertEquals(List.of(new Op.LeaseRenew("l", 900)), send(100).txn().then());
        assertEquals(List.of(new Op.LeaseRenew("l", 200)), send(900).txn().then());
    }
}
