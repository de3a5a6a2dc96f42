package dev.stardust.chunk.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.InetAddress;
import java.net.UnknownHostException;
import org.junit.jupiter.api.Test;

class RedirectPolicyTest {
    /** Tests only the address rules; no request is sent. */
    @Test
    void aRegistryCannotRedirectToAMorePrivateNetwork() throws UnknownHostException {
        int internet = RedirectPolicy.depth(InetAddress.getByName("192.0.2.1"));
        int network = RedirectPolicy.depth(InetAddress.getByName("10.1.2.3"));
        int machine = RedirectPolicy.depth(InetAddress.getLoopbackAddress());
        int link = RedirectPolicy.depth(InetAddress.getByName("fe80::1"));
        assertEquals(network, RedirectPolicy.depth(InetAddress.getByName("fd00::1")));
        assertEquals(network, RedirectPolicy.depth(InetAddress.getByName("100.64.0.1")));
        assertTrue(RedirectPolicy.mayRedirect(internet, internet) && RedirectPolicy.mayRedirect(machine, network));
        assertFalse(RedirectPolicy.mayRedirect(internet, network) || RedirectPolicy.mayRedirect(network, machine));
        assertFalse(RedirectPolicy.mayRedirect(machine, link));
    }

    @Test
    void loginsStayInTheirDomain() {
        assertTrue(RedirectPolicy.mayReceiveLogin("registry-1.docker.io", "auth.docker.io"));
        assertTrue(RedirectPolicy.mayReceiveLogin("registry.gitlab.com", "gitlab.com"));
        assertTrue(RedirectPolicy.mayReceiveLogin("127.0.0.1", "127.0.0.1"));
        assertFalse(RedirectPolicy.mayReceiveLogin("127.0.0.1", "1.0.0.1"));
        assertFalse(RedirectPolicy.mayReceiveLogin("quay.io", "evil.io"));
        assertFalse(RedirectPolicy.mayReceiveLogin("shop.co.uk", "evil.co.uk"));
        assertFalse(RedirectPolicy.mayReceiveLogin("registry-1.docker.io", "auth.docker.io.evil.com"));
    }
}
