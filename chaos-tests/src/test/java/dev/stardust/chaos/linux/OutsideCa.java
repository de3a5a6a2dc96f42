package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;

import dev.stardust.chaos.External;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Pebble, an ACME server for tests, outside of {@link NetworkHosts}. Its name server leads {@code *.HOST.test} to that host. */
final class OutsideCa {
    private final NetworkHosts hosts;
    private final Path directory;
    private final Process nameServer;

    OutsideCa(NetworkHosts hosts) throws IOException {
        this.hosts = hosts;
        directory = Files.createDirectory(hosts.user().nodes().directory().resolve("pebble"));
        StringBuilder dnsmasq = new StringBuilder(
                "exec dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file= --no-resolv --no-hosts --port=8053 --local=/test/");
        hosts.user()
                .nodes()
                .members()
                .forEach(host -> dnsmasq.append(" --address=/" + host.name() + ".test/" + host.address()));
        nameServer = hosts.serveOutside("sh", "-c", dnsmasq.toString());
        run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble -keyout key.pem"
                + " -out cert.pem -addext subjectAltName=IP:" + hosts.outside().address());
        Files.writeString(
                directory.resolve("config.json"),
                """
                {"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000", "certificate": "cert.pem",
                  "privateKey": "key.pem", "httpPort": 80, "tlsPort": 443}}""");
        hosts.serveOutside(
                "sh",
                "-c",
                "cd " + directory
                        + " && PEBBLE_VA_NOSLEEP=1 exec pebble -config config.json -dnsserver 127.0.0.1:8053 >log 2>&1");
        eventually("Pebble listens", () -> root().contains("BEGIN CERTIFICATE"));
    }

    private String run(String script) {
        return External.run(60, hosts.outside().wrap(List.of("sh", "-c", "cd " + directory + " && " + script)));
    }

    /** Returns the options of {@code ingress enable}. */
    String options() {
        return "--email ops@example.test --agree-terms --acme https://"
                + hosts.outside().address() + ":14000/dir --acme-ca " + directory.resolve("cert.pem");
    }

    String root() {
        return run("curl -s --noproxy '*' --cacert cert.pem https://"
                + hosts.outside().address() + ":15000/roots/0 || true");
    }

    long logged(String words) throws IOException {
        return Files.readAllLines(directory.resolve("log")).stream()
                .filter(line -> line.contains(words))
                .count();
    }

    /** While its name server is paused, Pebble cannot finish a validation. */
    void pauseValidation(boolean paused) {
        run("kill -" + (paused ? "STOP " : "CONT ") + nameServer.pid());
    }
}
