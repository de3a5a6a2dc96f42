package dev.stardust.chunk.store.file;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ToolTest {
    @Test
    void aptGetsTheProxyVariablesInLowerCase() {
        Map<String, String> environment = new HashMap<>(
                Map.of("HTTP_PROXY", "p:3128", "HTTPS_PROXY", "p", "https_proxy", "own", "NO_PROXY", "a"));
        Tool.addLowerCaseProxies(environment);
        assertEquals("http://p:3128", environment.get("http_proxy"));
        assertEquals("own", environment.get("https_proxy"));
        assertEquals("a", environment.get("no_proxy"));
    }
}
