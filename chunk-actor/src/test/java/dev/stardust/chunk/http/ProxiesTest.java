package dev.stardust.chunk.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests only proxy selection; no test here opens a connection. */
class ProxiesTest {
    private static final URI TLS = URI.create("https://a.invalid/");
    private static final URI PLAIN = URI.create("http://a.invalid/");

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    ''                    | a.invalid          | true
                    ''                    | localhost:5000     | false
                    ''                    | 127.0.0.2          | false
                    ''                    | [::1]              | false
                    *                     | a.invalid          | false
                    'x, A.invalid'        | a.INVALID          | false
                    a.invalid             | b.a.invalid        | false
                    a.invalid             | ba.invalid         | true
                    .a.invalid            | a.invalid          | true
                    .a.invalid            | b.a.invalid        | false
                    *.a.invalid           | b.a.invalid        | false
                    a.invalid:443         | a.invalid          | false
                    a.invalid:443         | a.invalid:5000     | true
                    192.0.2.0/25          | 192.0.2.127        | false
                    192.0.2.0/25          | 192.0.2.128        | true
                    192.0.2.0/99,,/8,:    | 192.0.2.0          | true
                    2.1                   | 192.0.2.1          | true
                    192.0.2.1:5000        | 192.0.2.1:5000     | false
                    2001:db8::/32         | [2001:db8:1::1]    | false
                    2001:db8::1           | [2001:db8:0::1]:80 | false
                    [2001:db8::1]:80      | [2001:db8::1]      | true
                    0.0.0.0/0             | a.invalid          | true
                    """)
    void noProxyExemptsHosts(String list, String host, boolean proxied) {
        URI target = URI.create("https://" + host + "/");
        assertEquals(proxied, new Proxies(Map.of("HTTPS_PROXY", "p", "NO_PROXY", list)).isProxied(target));
        assertEquals(proxied, new Proxies(Map.of("https_proxy", "p", "no_proxy", list)).isProxied(target));
    }

    @Test
    void eachSchemeHasItsOwnVariableAndAnEmptyOneIsUnset() {
        Proxies proxies = new Proxies(Map.of("HTTP_PROXY", "", "http_proxy", "p", "HTTPS_PROXY", ""));
        assertTrue(proxies.isProxied(PLAIN));
        assertFalse(proxies.isProxied(TLS));
    }

    @ParameterizedTest
    @ValueSource(strings = {"socks5://ann:secret@p.invalid:1080", "https://p.invalid", "ann:secret@p.invalid:99999"})
    void anUnusableProxyIsAnErrorWithoutItsPassword(String value) {
        String message = assertThrows(ConnectionSetupException.class, () -> new HttpProxy("HTTPS_PROXY", value))
                .getMessage();
        assertTrue(message.startsWith("HTTPS_PROXY must have the form") && !message.contains("secret"), message);
    }
}
