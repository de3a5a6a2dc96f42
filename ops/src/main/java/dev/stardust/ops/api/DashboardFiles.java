package dev.stardust.ops.api;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import io.javalin.Javalin;
import io.javalin.http.Context;
import io.javalin.http.HttpStatus;
import java.io.IOException;
import java.io.InputStream;
import java.util.Map;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Serves the dashboard's page and its files. They hold no data, so they need no token. */
final class DashboardFiles {
    private static final String ROOT = "/ui/";
    private static final Pattern ASSET = Pattern.compile(ROOT + "assets/([\\w-]+\\.(js|css|svg|txt))");

    /** Styles may be inline, because the terminal generates them. They cannot load anything from another origin. */
    private static final String POLICY = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline';"
            + " img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none';"
            + " require-trusted-types-for 'script'";

    private static final Map<String, String> TYPES =
            Map.of("js", "text/javascript", "css", "text/css", "svg", "image/svg+xml", "txt", "text/plain");

    private final Predicate<Context> mayCarryToken;

    DashboardFiles(Predicate<Context> mayCarryToken) {
        this.mayCarryToken = mayCarryToken;
    }

    void addTo(Javalin server) {
        server.get("/", ctx -> ctx.redirect(ROOT));
        server.get("/ui", this::serve);
        server.get(ROOT + "*", this::serve);
    }

    private void serve(Context ctx) throws IOException {
        ctx.header("Content-Security-Policy", POLICY)
                .header("X-Content-Type-Options", "nosniff")
                .header("Referrer-Policy", "no-referrer")
                .header("Cache-Control", "no-cache");
        if (!mayCarryToken.test(ctx)) {
            // The page would ask for a token, and the browser would send it in plain text.
            ctx.status(HttpStatus.FORBIDDEN)
                    .contentType("text/plain")
                    .result(
                            "The dashboard needs TLS from other hosts. Run 'stardust ui', or use an https:// address.\n");
            return;
        }
        Matcher asset = ASSET.matcher(ctx.path());
        // Each view has its own address, and the page finds the view.
        String file = asset.matches() ? asset.group(1) : "index.html";
        try (InputStream in = DashboardFiles.class.getResourceAsStream("/dev/stardust/ops/dashboard/" + file)) {
            if (in == null) {
                throw new ClusterException(
                        ErrorCode.NOT_FOUND, "the dashboard has no file " + file + ": reload the page");
            }
            ctx.contentType((asset.matches() ? TYPES.get(asset.group(2)) : "text/html") + "; charset=utf-8")
                    .result(in.readAllBytes());
        }
    }
}
