package dev.stardust.chaos.bench.dashboard;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.browser.Browser;
import dev.stardust.ops.resource.Dashboard;
import java.util.Map;
import java.util.TreeMap;

/** Measures the dashboard in a browser. Each time ends after the browser has drawn the frame with the result. */
final class DashboardPage {
    /** Runs before the page's own scripts. A VM counts only if the map shows its state. */
    private static final String PROBE =
            """
            window.afterFrame = (action) => requestAnimationFrame(() => setTimeout(action));
            window.mapShown = new Promise((resolve) => {
              const observer = new MutationObserver(() => {
                if (document.querySelectorAll('[data-host] [data-vm]:is(.good, .off)').length === %d) {
                  observer.disconnect();
                  afterFrame(() => resolve(performance.now()));
                }
              });
              observer.observe(document, { subtree: true, childList: true, attributeFilter: ['class'] });
            });
            """;

    private static final String EXPECT_CHANGE =
            """
            const [vm, tone] = arguments;
            window.changeShown = new Promise((resolve) => {
              const observer = new MutationObserver(() => {
                if (document.querySelector(`[data-vm="${vm}"].${tone}`)) {
                  observer.disconnect();
                  afterFrame(() => resolve(Date.now()));
                }
              });
              observer.observe(document, { subtree: true, childList: true, attributeFilter: ['class'] });
            });
            """;

    private static final String FILE_SIZES =
            """
            return Object.fromEntries(performance.getEntries()
              .filter((entry) => entry.encodedBodySize > 0 && new URL(entry.name).pathname.startsWith('/ui/'))
              .map((entry) => [entry.entryType === 'navigation' ? 'index.html' : entry.name.split('/').pop(),
                entry.encodedBodySize]));
            """;

    private final Browser browser;
    private final LargeCluster cluster;

    DashboardPage(Browser browser, LargeCluster cluster, int vms) {
        this.browser = browser;
        this.cluster = cluster;
        browser.resize(1920, 1080);
        browser.devTools("Page.addScriptToEvaluateOnNewDocument", Map.of("source", PROBE.formatted(vms)));
    }

    /** Signs in with an empty cache, and returns the milliseconds from the navigation until the map shows all VMs. */
    double open() {
        leave();
        browser.devTools("Network.clearBrowserCache", Map.of());
        browser.open(cluster.url(
                "#ticket=" + cluster.api().ask(Dashboard.TICKET, null).token()));
        return browser.script("return window.mapShown").asDouble();
    }

    /** Leaves the page, and ends its requests. */
    void leave() {
        // The browser keeps no page with this listener in its back/forward cache, where its requests could stay open.
        browser.script("addEventListener('unload', () => {})");
        browser.open("about:blank");
    }

    /** Stops or starts a VM on its host, and returns the milliseconds until the map shows the new state. */
    double toggle(HostSimulator host, String vm) {
        browser.script(EXPECT_CHANGE, vm, host.isRunning(vm) ? "off" : "good");
        long changedMs = System.currentTimeMillis();
        host.toggle(vm);
        return (double) (browser.script("return window.changeShown").asLong() - changedMs);
    }

    /** Opens a VM's terminal, and returns the transferred bytes of each file that the page has loaded. */
    Map<String, Long> fileSizes(String vm) {
        browser.open(cluster.url("vms/" + vm + "/terminal"));
        browser.await("the terminal's script is loaded", 60_000, () -> loadedFiles().keySet().stream()
                .anyMatch(file -> file.startsWith("terminal")));
        return loadedFiles();
    }

    private Map<String, Long> loadedFiles() {
        Map<String, Long> sizes = new TreeMap<>();
        JsonNode files = browser.script(FILE_SIZES);
        files.fieldNames()
                .forEachRemaining(file -> sizes.put(file, files.path(file).asLong()));
        return sizes;
    }

    /** Returns a PNG of the map. The window grows to the height of the page. */
    byte[] screenshot() {
        browser.resize(
                1920,
                browser.script("return document.documentElement.scrollHeight").asInt());
        return browser.screenshot();
    }
}
