package dev.stardust.chaos.browser;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.External;
import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Debian's Chromium without a window, controlled through chromedriver with the W3C WebDriver protocol. It reaches only
 * the address that it is created for.
 */
public final class Browser implements AutoCloseable {
    /** The keys of the protocol. */
    public static final String ENTER = "\uE007";

    public static final String ARROW_RIGHT = "\uE014";

    private static final int LIMIT_MS = 120_000;
    private static final String ELEMENT = "element-6066-11e4-a52e-4f735466cecf";
    private static final Map<String, ?> MOUSE_DOWN = Map.of("type", "pointerDown", "button", 0);
    private static final Map<String, ?> MOUSE_UP = Map.of("type", "pointerUp", "button", 0);
    private static final ObjectMapper JSON = new ObjectMapper();

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final Path profile;
    private final Process driver;
    private final String base;
    private String session = "";

    /** @param host the IP address of the pages */
    public Browser(String host) throws IOException {
        this(List.of("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE " + host));
    }

    /** @param options further options of Chromium, with resolver rules that allow only the test's addresses */
    public Browser(List<String> options) throws IOException {
        if (!External.present("chromedriver")) {
            throw new IOException("chromedriver is missing: install the packages chromium and chromium-driver");
        }
        profile = Files.createTempDirectory("stardust-browser-");
        int port = LocalCluster.freePortBase(1);
        base = "http://127.0.0.1:" + port;
        ProcessBuilder builder = new ProcessBuilder("chromedriver", "--port=" + port)
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD);
        Stream.of("TMPDIR", "XDG_CONFIG_HOME", "XDG_CACHE_HOME")
                .forEach(name -> builder.environment().put(name, profile.toString()));
        driver = builder.start();
        ShutdownHook.add("end-browser", this::close);
        try {
            LocalCluster.await("chromedriver listens", LIMIT_MS, this::isReady);
            session = "/session/"
                    + send("POST", "/session", capabilities(options))
                            .path("sessionId")
                            .asText();
            resize(1280, 760);
        } catch (RuntimeException e) {
            close();
            throw e;
        }
    }

    private boolean isReady() {
        try {
            return send("GET", "/status", null).path("ready").asBoolean();
        } catch (UncheckedIOException notYet) {
            return false;
        }
    }

    private Map<String, ?> capabilities(List<String> further) {
        List<String> options = new ArrayList<>(List.of(
                "--headless",
                "--disable-gpu",
                "--disable-dev-shm-usage",
                "--disable-background-networking",
                "--disable-component-update",
                "--no-proxy-server",
                "--user-data-dir=" + profile.resolve("data")));
        options.addAll(further);
        if (ProcessUser.isRoot()) {
            options.add("--no-sandbox"); // Chromium refuses to start as root otherwise.
        }
        return Map.of(
                "capabilities",
                Map.of(
                        "alwaysMatch",
                        Map.of(
                                "goog:chromeOptions", Map.of("args", options),
                                "goog:loggingPrefs", Map.of("browser", "SEVERE"),
                                "timeouts", Map.of("script", LIMIT_MS))));
    }

    private JsonNode send(String method, String path, Object body) {
        try {
            HttpRequest request = HttpRequest.newBuilder(URI.create(base + session + path))
                    .timeout(Duration.ofMillis(2L * LIMIT_MS))
                    .method(
                            method,
                            body == null
                                    ? HttpRequest.BodyPublishers.noBody()
                                    : HttpRequest.BodyPublishers.ofByteArray(JSON.writeValueAsBytes(body)))
                    .build();
            HttpResponse<byte[]> response = http.send(request, HttpResponse.BodyHandlers.ofByteArray());
            JsonNode value = JSON.readTree(response.body()).path("value");
            if (response.statusCode() != 200) {
                throw new Refused(
                        value.path("error").asText(),
                        path + ": " + value.path("message").asText());
            }
            return value;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while waiting for the browser", e);
        }
    }

    public void open(String url) {
        send("POST", "/url", Map.of("url", url));
    }

    /** Runs the body of a function in the page, and returns its result, or the value of the promise that it returns. */
    public JsonNode script(String body, Object... arguments) {
        return send("POST", "/execute/sync", Map.of("script", body, "args", List.of(arguments)));
    }

    /** Runs a command of Chromium's DevTools protocol. */
    public JsonNode devTools(String command, Map<String, ?> parameters) {
        return send("POST", "/goog/cdp/execute", Map.of("cmd", command, "params", parameters));
    }

    /**
     * Returns the first element that matches the CSS selector and contains the text, or a null node. A dialog exists
     * shortly before it opens, and is ignored until then.
     */
    private JsonNode find(String selector, String text) {
        return script(
                """
                return [...document.querySelectorAll(arguments[0])]
                    .find(e => e.textContent.includes(arguments[1]) && !e.closest('dialog:not([open])')) ?? null""",
                selector,
                text);
    }

    public boolean has(String selector, String text) {
        return !find(selector, text).isNull();
    }

    /** Waits until an element matches. A failure quotes the page. */
    public void await(String selector, String text, int limitMs) {
        await(selector + " shows '" + text + "'", limitMs, () -> has(selector, text));
    }

    public void await(String selector, String text) {
        await(selector, text, LIMIT_MS);
    }

    public void awaitNone(String selector) {
        String absent = "return !document.querySelector(arguments[0])";
        await("no " + selector + " is left", LIMIT_MS, () -> script(absent, selector)
                .asBoolean());
    }

    public void await(String what, int limitMs, BooleanSupplier condition) {
        if (!RetryPolicy.everyMs(100).withinSeconds(limitMs / 1_000).await(condition::getAsBoolean)) {
            throw new IllegalStateException("waited in vain until " + what + ". The page shows:\n" + text("body")
                    + "\nThe console has: " + consoleErrors());
        }
    }

    /** Returns the visible text of all matching elements. */
    public String text(String selector) {
        return script("return [...document.querySelectorAll(arguments[0])].map(e => e.innerText).join('\\n')", selector)
                .asText();
    }

    /** Acts on an element as soon as it exists and a user could reach it. */
    private void act(String selector, String text, Consumer<String> action) {
        await(selector + " with '" + text + "' can be used", LIMIT_MS, () -> {
            JsonNode element = find(selector, text);
            try {
                if (!element.isNull()) {
                    action.accept(element.path(ELEMENT).asText());
                }
                return !element.isNull();
            } catch (Refused e) {
                if (e.isTransient) {
                    return false;
                }
                throw e;
            }
        });
    }

    public void click(String selector, String text) {
        act(selector, text, id -> send("POST", "/element/" + id + "/click", Map.of()));
    }

    /** Focuses an element and presses keys. For a file input, they are a path. */
    public void type(String selector, String keys) {
        act(selector, "", id -> send("POST", "/element/" + id + "/value", Map.of("text", keys)));
    }

    /** Replaces the text of an input, as pasting does. */
    public void fill(String selector, String text) {
        act(selector, "", id -> script("arguments[0].select(); arguments[0].focus()", Map.of(ELEMENT, id)));
        devTools("Input.insertText", Map.of("text", text));
    }

    /** Drags with the mouse. */
    public void drag(String from, String to) {
        act(
                from,
                "",
                id -> useMouse(List.of(
                        moveTo(id),
                        MOUSE_DOWN,
                        Map.of("type", "pointerMove", "origin", find(to, ""), "x", 0, "y", 0, "duration", 50),
                        MOUSE_UP)));
    }

    /** Clicks twice, with a pause in which a fast request finishes. */
    public void doubleClick(String selector, String text) {
        act(
                selector,
                text,
                id -> useMouse(List.of(
                        moveTo(id),
                        MOUSE_DOWN,
                        MOUSE_UP,
                        Map.of("type", "pause", "duration", 100),
                        MOUSE_DOWN,
                        MOUSE_UP)));
    }

    private static Map<String, ?> moveTo(String element) {
        return Map.of("type", "pointerMove", "origin", Map.of(ELEMENT, element), "x", 0, "y", 0);
    }

    private void useMouse(List<Map<String, ?>> steps) {
        send(
                "POST",
                "/actions",
                Map.of("actions", List.of(Map.of("type", "pointer", "id", "mouse", "actions", steps))));
    }

    public void resize(int width, int height) {
        devTools(
                "Emulation.setDeviceMetricsOverride",
                Map.of("width", width, "height", height, "deviceScaleFactor", 1, "mobile", false));
    }

    /** Sets the system's theme. */
    public void preferDark(boolean dark) {
        devTools(
                "Emulation.setEmulatedMedia",
                Map.of("features", List.of(Map.of("name", "prefers-color-scheme", "value", dark ? "dark" : "light"))));
    }

    /** Returns a PNG of the window. */
    public byte[] screenshot() {
        return Base64.getDecoder().decode(send("GET", "/screenshot", null).asText());
    }

    /** Returns the console's errors since the last call. They include each request that has failed. */
    public List<String> consoleErrors() {
        return send("POST", "/se/log", Map.of("type", "browser")).findValuesAsText("message");
    }

    @Override
    public synchronized void close() {
        List<ProcessHandle> all = Stream.concat(driver.descendants(), Stream.of(driver.toHandle()))
                .toList();
        all.forEach(ProcessHandle::destroyForcibly);
        // A killed process may still create files. One that nothing reaps stays alive, but has no command any more.
        boolean unused = RetryPolicy.POLL.withinSeconds(10).await(() -> all.stream()
                .allMatch(process -> process.info().command().isEmpty()));
        if (Files.exists(profile)) {
            LocalCluster.deleteTree(profile);
        }
    }

    /** An error response of chromedriver. */
    private static final class Refused extends RuntimeException {
        private static final long serialVersionUID = 1;

        /** Whether the page was changing. */
        private final boolean isTransient;

        Refused(String error, String message) {
            super(message);
            isTransient = Set.of("stale element reference", "element click intercepted", "element not interactable")
                    .contains(error);
        }
    }
}
