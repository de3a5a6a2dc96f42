package dev.stardust.vm.spec.network;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class EgressRuleTest {
    @Test
    void parsesRangesNamesAndPorts() {
        assertEquals(new EgressRule(Subnet.parse("192.0.2.0/24"), null, null, null), EgressRule.parse("192.0.2.0/24"));
        assertEquals(
                new EgressRule(Subnet.parse("192.0.2.7/32"), null, "53", "udp"), EgressRule.parse("192.0.2.7:53/udp"));
        assertEquals(new EgressRule(null, "*.debian.org", "443", null), EgressRule.parse(" *.Debian.org.:443 "));
        assertEquals(new EgressRule(null, null, "8000-8010", "tcp"), EgressRule.parse("8000-8010/tcp"));
    }

    @Test
    void aWildcardCoversOnlySubdomains() {
        EgressRule wildcard = EgressRule.parse("*.debian.org");
        assertTrue(wildcard.covers("a.deb.debian.org"));
        assertFalse(wildcard.covers("debian.org"));
        assertFalse(wildcard.covers("notdebian.org"));
        assertFalse(EgressRule.parse("debian.org").covers("deb.debian.org"));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "none",
                "*",
                "a.*.org",
                "a..org",
                "0",
                "65536",
                "90-80",
                "80/sctp",
                "a.org:",
                "192.0.2.256",
                "192.0.2.0/33",
                "1.2.3",
                "a.org; accept",
                "a.org\n80"
            })
    void rejects(String text) {
        assertThrows(IllegalArgumentException.class, () -> EgressRule.parse(text));
    }
}
