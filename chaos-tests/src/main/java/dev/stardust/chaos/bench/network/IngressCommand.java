package dev.stardust.chaos.bench.network;

import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench ingress}. */
@Command(
        name = "ingress",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench ingress --rounds 5",
        description = "Compare the ingress with Caddy, and time a sleeping clone's first response. Needs root.")
public final class IngressCommand implements Callable<Integer>, Need.Declared {
    private static final String KEEPING = "shop.example.test";
    private static final String CLOSING = "closing.example.test";
    private static final String PAGE = "hello";
    private static final int CHANGES = 50;

    /** The server on port 81 closes each connection after one response. */
    private static final String NGINX =
            """
            cd /tmp; echo 'daemon off; master_process off; user root; pid /tmp/pid; events {}
              http { access_log off; keepalive_requests 1000000; client_body_temp_path /tmp; proxy_temp_path /tmp;
                fastcgi_temp_path /tmp; uwsgi_temp_path /tmp; scgi_temp_path /tmp;
                server { listen 80; location / { return 200 hello; } }
                server { listen 81; keepalive_timeout 0; location / { return 200 hello; } } }' >nginx.conf
            exec %s -e stderr -c /tmp/nginx.conf""";

    /** Caddy reaches the same container through its published ports. */
    private static final String CADDYFILE =
            """
            {
              auto_https off
              servers {
                protocols h1 h2
              }
            }
            %1$s:8443, %2$s:8443 {
              tls %4$s %5$s
              reverse_proxy 127.0.0.1:8080
            }
            %3$s:8443 {
              tls %4$s %5$s
              reverse_proxy 127.0.0.1:8081
            }
            """;

    private enum Proxy {
        STARDUST("Stardust", 443),
        CADDY("Caddy", 8443);

        final String label;
        final int port;

        Proxy(String label, int port) {
            this.label = label;
            this.port = port;
        }
    }

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Measure N times, after one warm-up round (default: 3).")
    private int rounds = 3;

    @Option(
            names = "--seconds",
            paramLabel = "N",
            description = "Send requests for N seconds in each round (default: 10).")
    private int seconds = 10;

    private BenchCluster cluster;
    private Namespace host;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX, Need.CONTAINERS, Need.HAPROXY, Need.CADDY, Need.NGINX, Need.WRK, Need.CURL);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (rounds < 1 || seconds < 1 || seconds > 300) {
            throw new ToolException(ToolException.USAGE, "--rounds must be at least 1, and --seconds from 1 to 300");
        }
        String command = "./stardust bench ingress --rounds " + rounds + " --seconds " + seconds;
        Report report = new Report("bench-ingress", "The ingress", command, System.out).add(MachineDescription.text());
        long failures;
        try (Teardown teardown = new Teardown()) {
            start(teardown);
            failures = measureRates(report) + measureChanges(report);
            measureWake(report);
        }
        report.write(Report.home());
        if (failures > 0) {
            throw new ToolException(ToolException.INTERNAL, failures + " requests through the ingress have failed");
        }
        return 0;
    }

    private void start(Teardown teardown) throws IOException {
        cluster = BenchCluster.start(Tunnel.VXLAN, teardown);
        host = cluster.hosts().get(BenchCluster.CLIENT_HOST);
        cluster.nodes().disableRebalancing();
        cluster.importImage("nginx", "nginx", true);
        run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench -days 90 -addext"
                + " subjectAltName=DNS:*.example.test,DNS:*.preview.test -keyout " + cluster.file("key.pem") + " -out "
                + cluster.file("cert.pem"));
        cluster.run("ingress enable --internal --previews preview.test");
        cluster.run("ingress certificate add " + cluster.file("cert.pem") + " " + cluster.file("key.pem"));
        writeCaddyfile(extraName(0));
        ProcessBuilder caddy = new ProcessBuilder(host.wrap(List.of("caddy", "run", "--config", caddyfile())))
                .redirectErrorStream(true)
                .redirectOutput(Redirect.DISCARD);
        Stream.of("XDG_CONFIG_HOME", "XDG_DATA_HOME").forEach(name -> caddy.environment()
                .put(name, cluster.file("caddy").toString()));
        Process started = caddy.start();
        teardown.add(() -> External.kill(started));
        deployShop(extraName(0));
        for (Proxy proxy : Proxy.values()) {
            await(proxy, KEEPING);
            await(proxy, CLOSING);
        }
    }

    private static String extraName(int change) {
        return "extra-" + change + ".example.test";
    }

    private String caddyfile() {
        return cluster.file("Caddyfile").toString();
    }

    private void writeCaddyfile(String extra) throws IOException {
        Files.writeString(
                cluster.file("Caddyfile"),
                CADDYFILE.formatted(KEEPING, extra, CLOSING, cluster.file("cert.pem"), cluster.file("key.pem")));
    }

    private void deployShop(String extra) throws IOException {
        deploy(
                "shop",
                "runtime: container, ports: ['127.0.0.1:8080:80', '127.0.0.1:8081:81'], http: [{hosts: [" + KEEPING
                        + ", " + extra + "]}, {hosts: [" + CLOSING + "], port: 81}]");
    }

    private void deploy(String name, String fields) throws IOException {
        TextNode script = new TextNode(NGINX.formatted(External.find("nginx").orElseThrow()));
        String vm = "{name: " + name + "-web, image: nginx, networks: [{type: cluster, name: " + name + "}], " + fields
                + ", placement: {require: {host: "
                + cluster.node(BenchCluster.CLIENT_HOST).name() + "}}, command: [/bin/sh, -c, " + script
                + "]}";
        cluster.deploy(name, List.of(vm));
    }

    private String run(String script) {
        return External.run(BenchCluster.TIMEOUT_S, host.wrap(List.of("sh", "-c", script)));
    }

    /** Returns the page, or nothing if the request fails. */
    private String get(Proxy proxy, String name, String options) {
        return run("curl -sf --noproxy '*' --cacert " + cluster.file("cert.pem") + " --connect-to ::" + host.address()
                + ":" + proxy.port + " " + options + " https://" + name + " || true");
    }

    private void await(Proxy proxy, String name) {
        LocalCluster.await(proxy.label + " serves " + name, BenchCluster.TIMEOUT_MS, () -> get(proxy, name, "")
                .equals(PAGE));
    }

    /** Returns the number of Stardust's failures. */
    private long measureRates(Report report) throws IOException, InterruptedException {
        ReportTable table =
                new ReportTable("backend", "proxy", "requests a second", "range", "99th percentile, ms", "failures");
        long failures = 0;
        for (String name : List.of(KEEPING, CLOSING)) {
            Map<Proxy, List<Wrk.Result>> results = new LinkedHashMap<>();
            for (int round = 0; round <= rounds; round++) {
                for (Proxy proxy : Proxy.values()) {
                    try (Wrk wrk = new Wrk(cluster, host, name, proxy.port)) {
                        TimeUnit.SECONDS.sleep(seconds);
                        results.computeIfAbsent(proxy, none -> new ArrayList<>())
                                .add(wrk.stop());
                    }
                }
            }
            results.forEach((proxy, all) -> {
                List<Wrk.Result> warm = all.subList(1, all.size());
                List<Double> rates = sorted(warm, Wrk.Result::perSecond);
                table.row(
                        name.equals(KEEPING) ? "keeps connections" : "closes connections",
                        proxy.label,
                        whole(rates.get(rounds / 2)),
                        whole(rates.get(0)) + " to " + whole(rates.get(rounds - 1)),
                        tenths(sorted(warm, Wrk.Result::p99Ms).get(rounds / 2)),
                        whole(failures(all)));
            });
            failures += failures(results.get(Proxy.STARDUST));
        }
        report.add("Medians of HTTPS requests to nginx in a container, on " + Wrk.CONNECTIONS + " connections:")
                .add(table);
        return failures;
    }

    private static List<Double> sorted(List<Wrk.Result> results, ToDoubleFunction<Wrk.Result> figure) {
        return results.stream()
                .map(figure::applyAsDouble)
                .sorted(Comparator.naturalOrder())
                .toList();
    }

    private static long failures(List<Wrk.Result> results) {
        return results.stream().mapToLong(Wrk.Result::failures).sum();
    }

    private static String whole(Number value) {
        return String.format(Locale.ROOT, "%,.0f", value.doubleValue());
    }

    private static String tenths(double value) {
        return String.format(Locale.ROOT, "%,.1f", value);
    }

    /** Returns the number of Stardust's failures. */
    private long measureChanges(Report report) throws IOException, InterruptedException {
        ReportTable table = new ReportTable("proxy", "requests", "99th percentile, ms", "failures");
        long failures = 0;
        for (Proxy proxy : Proxy.values()) {
            try (Wrk wrk = new Wrk(cluster, host, KEEPING, proxy.port)) {
                for (int change = 1; change <= CHANGES; change++) {
                    if (proxy == Proxy.STARDUST) {
                        deployShop(extraName(change));
                    } else {
                        writeCaddyfile(extraName(change));
                        run("caddy reload --config " + caddyfile());
                    }
                    await(proxy, extraName(change));
                }
                Wrk.Result result = wrk.stop();
                table.row(proxy.label, whole(result.requests()), tenths(result.p99Ms()), whole(result.failures()));
                failures += proxy == Proxy.STARDUST ? result.failures() : 0;
            }
        }
        report.add("While another name of the same service changes " + CHANGES + " times:")
                .add(table);
        return failures;
    }

    private void measureWake(Report report) throws IOException {
        deploy("app", "http: {hosts: [app.example.test]}");
        await(Proxy.STARDUST, "app.example.test");
        String link =
                cluster.run("deployment clone app pr --idle-timeout 10s").replaceFirst("(?s).*https://(\\S+).*", "$1");
        String name = link.substring(0, link.indexOf('/'));
        String key = "-H 'Stardust-Key: " + link.substring(link.indexOf('=') + 1) + "'";
        String vm = cluster.run("ps -a -q")
                .lines()
                .filter(line -> line.startsWith("pr-"))
                .findFirst()
                .orElseThrow();
        Timings timings = new Timings();
        for (int round = 0; round <= rounds; round++) {
            LocalCluster.await("the clone sleeps", BenchCluster.TIMEOUT_MS, () -> cluster.nodes()
                    .client(cluster.node(BenchCluster.CLIENT_HOST))
                    .get("/vms/" + vm)
                    .path("state")
                    .asText()
                    .equals("sleeping"));
            timings.time("wake", () -> {
                if (!get(Proxy.STARDUST, name, key).equals(PAGE)) {
                    throw new ToolException(ToolException.INTERNAL, "the sleeping clone has not responded");
                }
            });
        }
        report.add("A sleeping clone of nginx in a VM responds to curl after a median of " + timings.cell("wake")
                + " ms (" + timings.spread("wake") + ").");
    }
}
