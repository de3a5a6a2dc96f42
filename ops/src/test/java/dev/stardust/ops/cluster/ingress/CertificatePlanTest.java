package dev.stardust.ops.cluster.ingress;

import static dev.stardust.ops.cluster.ingress.IngressStates.DAY;
import static dev.stardust.ops.cluster.ingress.IngressStates.MINUTE;
import static dev.stardust.ops.cluster.ingress.IngressStates.SHOP;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RenewalEntry;
import dev.stardust.vm.state.RouteEntry;
import dev.stardust.vm.state.RouterEntry;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class CertificatePlanTest {
    private static final String CA = "https://ca.test/dir";
    private static final List<String> ORDER = List.of("ORDER " + SHOP);

    private IngressStates cluster;

    @BeforeEach
    void enable() throws IOException {
        cluster = new IngressStates(CA);
    }

    private void advise(long renewMs) {
        RenewalEntry.Advice advice = new RenewalEntry.Advice(renewMs, Long.MAX_VALUE);
        cluster.put(Kind.RENEWALS.put(SHOP, cluster.plan().renewalOf(SHOP).withAdvice(advice)));
    }

    private void fail(long demandedMs) {
        CertificatePlan plan = cluster.plan();
        cluster.store(SHOP, Outcome.failed(plan.renewalOf(SHOP), plan.nextFailure(SHOP, "refused", demandedMs)));
    }

    private void openOrder(String name) {
        cluster.put(Kind.RENEWALS.put(
                name, RenewalEntry.NONE.withOrder(new RenewalEntry.Order(CA, "url", "k1:", cluster.nowMs))));
    }

    private void expire(String id) {
        cluster.store(id, Outcome.expired(cluster.state.all(Kind.CERTIFICATES).get(id)));
    }

    private String served() {
        return CertificateEntry.idFor(cluster.state, SHOP).orElseThrow();
    }

    /** Advances the clock to the next order, and returns the time that has passed. */
    private long untilOrder(long stepMs) {
        long startMs = cluster.nowMs;
        while (!cluster.steps().equals(ORDER) && cluster.nowMs - startMs < 100 * DAY) {
            cluster.nowMs += stepMs;
        }
        return cluster.nowMs - startMs;
    }

    @Test
    void anOrderWaitsUntilEveryLivingHostServesTheThumbprint() {
        assertEquals(ORDER, cluster.steps());
        cluster.report("b", new RouterEntry.Proxy(null, "old", RouterEntry.Proxy.digest(Map.of())));
        assertEquals(List.of(), cluster.steps());
        assertEquals(List.of(SHOP + ": the order waits until the proxy answers challenges on b"), cluster.problems());
        cluster.put(Kind.ALIVE.delete("b"));
        assertEquals(ORDER, cluster.steps());
    }

    @Test
    void aBrokenHostIsReportedButBlocksNoOrderUnlessAllAre() {
        RouterEntry.Proxy busy = new RouterEntry.Proxy("port 80 is busy", null, null);
        cluster.report("b", busy);
        assertEquals(ORDER, cluster.steps());
        assertEquals(List.of("host b: port 80 is busy"), cluster.problems());
        cluster.report("a", busy);
        assertEquals(List.of(), cluster.steps());
    }

    @Test
    void aStoredOrderIsContinuedUnlessItIsForAnotherCa() throws IOException {
        openOrder(SHOP);
        assertEquals(List.of("CONTINUE_ORDER " + SHOP), cluster.steps());
        cluster.enable("https://other.test/dir");
        assertEquals(ORDER, cluster.steps());
    }

    @Test
    void openOrdersAreLimited() {
        for (int n = 0; n < 30; n++) {
            cluster.route("n" + n + ".test");
        }
        openOrder("n9.test");
        assertEquals(CertificatePlan.MAX_OPEN_ORDERS, cluster.steps().size());
        assertTrue(cluster.steps().contains("CONTINUE_ORDER n9.test"));
    }

    @Test
    void manyNewNamesDelayNeitherARenewalNorAnotherDeployment() {
        cluster.issue(SHOP, 90 * DAY);
        cluster.nowMs += 80 * DAY;
        for (int n = 0; n < 30; n++) {
            cluster.route("n" + n + ".test");
        }
        cluster.put(Kind.ROUTES.put("z.test", new RouteEntry("other", Map.of("/", RouteEntry.LAST_PORT), null)));
        assertEquals(List.of("ORDER " + SHOP, "ORDER z.test"), cluster.steps().subList(0, 2));
    }

    @Test
    void onlyAWaitThatTheCaDemandsCannotBeSkipped() {
        fail(cluster.nowMs + 2 * MINUTE);
        assertTrue(cluster.plan().failureOf(SHOP).orElseThrow().rateLimited());
        fail(cluster.nowMs + 2 * MINUTE);
        assertFalse(cluster.plan().failureOf(SHOP).orElseThrow().rateLimited());
    }

    @Test
    void aCertificateIsRenewedAfterTwoThirdsOrAsTheCaSuggests() {
        cluster.issue(SHOP, 90 * DAY);
        assertEquals(List.of("FETCH_ADVICE " + SHOP), cluster.steps());
        advise(0);
        assertEquals(60 * DAY, untilOrder(DAY));

        cluster.issue(SHOP, 90 * DAY);
        advise(cluster.nowMs + 5 * DAY);
        assertEquals(5 * DAY, untilOrder(DAY));

        cluster.issue(SHOP, 90 * DAY);
        advise(cluster.nowMs + 200 * DAY);
        assertEquals(72 * DAY, untilOrder(DAY));

        cluster.issue(SHOP, 90 * DAY);
        advise(cluster.nowMs - DAY);
        assertEquals(60 * MINUTE, untilOrder(MINUTE), "a certificate that is due at once causes no loop");
    }

    @Test
    void failuresBackOffAlsoAcrossARedeploy() {
        List<Long> minutes = new ArrayList<>();
        for (int n = 0; n < 7; n++) {
            fail(0);
            cluster.put(Kind.ROUTES.delete(SHOP));
            assertEquals(List.of(), cluster.steps());
            cluster.route(SHOP);
            minutes.add(untilOrder(MINUTE) / MINUTE);
        }
        assertEquals(List.of(1L, 5L, 15L, 45L, 120L, 360L, 360L), minutes);

        fail(cluster.nowMs + 2 * DAY);
        assertEquals(2 * DAY, untilOrder(MINUTE));

        cluster.put(Kind.ROUTES.delete(SHOP));
        cluster.nowMs += 2 * DAY;
        assertEquals(List.of("REMOVE " + SHOP), cluster.steps());
    }

    @Test
    void theBackOffDoesNotOutlastAShortCertificate() {
        cluster.issue(SHOP, DAY);
        cluster.nowMs += DAY * 2 / 3;
        for (int n = 0; n < 6; n++) {
            fail(0);
        }
        assertEquals(120 * MINUTE, untilOrder(MINUTE));
    }

    @Test
    void anotherIssuerReplacesTheCertificateWithoutBackOff() throws IOException {
        cluster.issue(SHOP, 90 * DAY);
        fail(cluster.nowMs + DAY);
        cluster.enable(null);
        assertEquals(List.of("ISSUE " + SHOP), cluster.steps());
        cluster.issue(SHOP, 90 * DAY);
        assertEquals(List.of(), cluster.steps());
        cluster.enable(CA);
        assertEquals(ORDER, cluster.steps());
    }

    @Test
    void previewsUseAnUploadedWildcardOrElseThePrivateCa() {
        cluster.put(Kind.ROUTES.delete(SHOP));
        String preview = "pr-1.preview.test";
        cluster.route(preview);
        assertEquals(List.of("ISSUE " + preview), cluster.steps());
        cluster.issue(preview, 90 * DAY);

        cluster.upload("own_w", "*.preview.test", 90 * DAY);
        cluster.route("pr-2.preview.test");
        cluster.route("deep.pr-2.preview.test");
        assertEquals(Optional.of("own_w"), CertificateEntry.idFor(cluster.state, preview));
        assertEquals(List.of("REMOVE " + preview, "ISSUE deep.pr-2.preview.test"), cluster.steps());
    }

    @Test
    void anIssuedCertificateIsReadyWhenAnUploadExpires() {
        cluster.upload("own_x", SHOP, 90 * DAY);
        assertEquals(87 * DAY, untilOrder(DAY));
        cluster.issue(SHOP, 90 * DAY);
        advise(0);
        assertEquals("own_x", served());

        cluster.nowMs += 3 * DAY - MINUTE;
        assertEquals(List.of("EXPIRE own_x"), cluster.steps());
        expire("own_x");
        cluster.serve("a", "b");
        assertEquals(SHOP, served());
        assertEquals(List.of(), cluster.steps());
        assertEquals(List.of(), cluster.problems());

        cluster.upload("own_x", SHOP, 30 * DAY);
        assertEquals("own_x", served());
    }

    @Test
    void anExpiredUploadStaysAProblemIfOnlyThePrivateCaReplacesIt() throws IOException {
        cluster.enable(null);
        cluster.upload("own_x", SHOP, DAY);
        cluster.nowMs += DAY;
        assertEquals(List.of("EXPIRE own_x", "ISSUE " + SHOP), cluster.steps());
        expire("own_x");
        assertEquals("own_x", served());
        cluster.issue(SHOP, 90 * DAY);
        cluster.serve("a", "b");
        assertEquals(SHOP, served());
        assertTrue(cluster.problems().get(0).contains("so the private CA has replaced it"));
    }

    @Test
    void anUnusedAcmeCertificateStaysUntilItExpiresAndAnUploadForGood() {
        cluster.issue(SHOP, 90 * DAY);
        cluster.upload("own_x", "x.test", DAY);
        expire("own_x");
        cluster.put(Kind.ROUTES.delete(SHOP));
        cluster.nowMs += 89 * DAY;
        assertEquals(List.of(), cluster.steps());
        cluster.nowMs += DAY;
        assertEquals(List.of("REMOVE " + SHOP), cluster.steps());
    }

    @Test
    void aHostWithoutTheFeatureLevelIsNamed() {
        String message = assertThrows(ClusterException.class, () -> IngressSettings.requireUsable(cluster.state))
                .getMessage();
        assertTrue(message.startsWith("host a runs an older"), message);
    }

    @Test
    void aDisabledIngressOrdersNothingAndIsReported() {
        cluster.put(Kind.INGRESS.delete(IngressEntry.NAME));
        assertEquals(List.of(), cluster.steps());
        assertTrue(cluster.problems().get(0).contains("the ingress is disabled"));
    }

    @Test
    void aResetOfTheClusterKeyDiscardsAllKeys() {
        cluster.issue(SHOP, 90 * DAY);
        cluster.upload("own_x", "x.test", DAY);
        assertTrue(Issuers.areComplete(cluster.state, cluster.plan().settings()));
        cluster.put(Kind.SETTINGS.put("cluster-key", "k2"));
        assertEquals(List.of("REMOVE own_x", "REMOVE " + SHOP), cluster.steps());
        assertFalse(Issuers.areComplete(cluster.state, cluster.plan().settings()));
    }

    @Test
    void failuresExpiriesAndOldCertificatesAreProblems() {
        assertEquals(List.of(), cluster.problems());
        fail(0);
        assertEquals(List.of(SHOP + ": refused. The next attempt is at 2030-01-01T00:01:00Z"), cluster.problems());

        cluster.issue(SHOP, 90 * DAY);
        cluster.upload("own_x", "x.test", 90 * DAY);
        cluster.route("x.test");
        cluster.serve("a");
        assertEquals(1, cluster.problems().size());
        assertTrue(cluster.problems().get(0).startsWith("host b: its proxy does not serve the newest"));
        cluster.serve("b");

        cluster.nowMs += 68 * DAY;
        assertEquals(List.of(), cluster.problems());
        cluster.nowMs += DAY;
        String upload = "x.test: the uploaded certificate expire%s at 2030-04-01T00:00:00Z. Add its successor, or the"
                + " name gets an issued certificate";
        assertEquals(List.of(upload.formatted("s")), cluster.problems());
        cluster.nowMs += 21 * DAY;
        assertEquals(
                List.of(SHOP + ": the certificate expired at 2030-04-01T00:00:00Z", upload.formatted("d")),
                cluster.problems());
    }
}
