package dev.stardust.chaos.soak;

import static dev.stardust.chaos.ToolException.require;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** State that an upgrade must keep: a secret, named tokens, a cluster network and replicas. */
final class UpgradeApplication {
    private static final String SECRET = "stored-before-the-upgrade";
    private static final List<String> REPLICAS = List.of("site-1", "site-2");
    private static final String DEPLOYMENT =
            """
            name: site
            network: site
            vms:
              - name: site
                count: 2
                spread: true
                image: busybox
                memory: 128MiB
                secrets: {password: site-password}
                command: [httpd, -f, -h, /run/secrets]
            """;

    private final UpgradeCluster cluster;
    private final Path file;
    private final Path operatorToken;
    private final Path revokedToken;
    private final List<String> addresses;

    /** Creates the state through a node of the older version, in a cluster with two hosts. */
    UpgradeApplication(UpgradeCluster cluster, Member asked) throws IOException {
        this.cluster = cluster;
        operatorToken = createToken(asked, "ann");
        revokedToken = createToken(asked, "bob");
        cluster.run(asked, "token", "revoke", "bob");
        cluster.run(
                asked,
                "secret",
                "set",
                "site-password",
                write("password", SECRET).toString());
        file = write("site.yaml", DEPLOYMENT);
        cluster.run(asked, "deploy", file.toString());
        require(
                !field(asked, "site-1", "host").equals(field(asked, "site-2", "host")),
                "the replicas are on one host, so they would not test the tunnel");
        addresses = addresses(asked);
        require(!addresses.contains(""), "a replica has no address: " + addresses);
        // The file exists only in the guest's memory, so a restart removes it.
        REPLICAS.forEach(vm -> cluster.run(asked, "exec", vm, "touch", "/dev/not-restarted"));
        awaitSecret(asked, "site-1", "site-2");
    }

    /** Checks the tokens and the network, and that deploying the unchanged file restarts no replica. */
    void requireIntact(Member asked) {
        List<String> visible = cluster.runWith(operatorToken, asked, "ps", "--quiet")
                .lines()
                .sorted()
                .toList();
        require(visible.equals(REPLICAS), "a token with the prefix 'site' lists " + visible);
        UpgradeCluster.requireRefusal("is revoked", () -> cluster.runWith(revokedToken, asked, "ps"));
        cluster.run(asked, "deploy", file.toString());
        requireNotRestarted(asked);
        require(addresses(asked).equals(addresses), "the replicas have lost their addresses " + addresses);
        awaitSecret(asked, "site-1", "site-2");
        awaitSecret(asked, "site-2", "site");
    }

    /** Checks that a new replica receives the stored secret, and forms one group with those of the older version. */
    void scale(Member asked) {
        cluster.run(asked, "deployment", "scale", "site", "site=3");
        awaitSecret(asked, "site-1", "site-3");
        requireNotRestarted(asked);
        cluster.run(asked, "deployment", "scale", "site", "site=1");
        for (String surplus : List.of("site-2", "site-3")) {
            LocalCluster.await(surplus + " is stopped", UpgradeCluster.START_MS, () -> field(asked, surplus, "state")
                    .equals("stopped"));
        }
        awaitSecret(asked, "site-1", "site");
    }

    private void requireNotRestarted(Member asked) {
        REPLICAS.forEach(vm -> cluster.run(asked, "exec", vm, "ls", "/dev/not-restarted"));
    }

    private void awaitSecret(Member asked, String client, String server) {
        String fetch = "timeout 20 wget -qO- http://" + server + "/password || true";
        LocalCluster.await(client + " fetches the secret from " + server, UpgradeCluster.START_MS, () -> cluster.run(
                        asked, "exec", client, "sh", "-c", fetch)
                .equals(SECRET));
    }

    private List<String> addresses(Member asked) {
        return REPLICAS.stream().map(vm -> field(asked, vm, "address")).toList();
    }

    private String field(Member asked, String vm, String name) {
        return cluster.get(asked, "/vms/" + vm).path(name).asText("");
    }

    private Path createToken(Member asked, String name) throws IOException {
        String created =
                cluster.run(asked, "token", "create", name, "--role", "operator", "--prefix", "site", "-o", "json");
        return write(
                name + ".token",
                new ObjectMapper().readTree(created).path("token").asText());
    }

    private Path write(String name, String text) throws IOException {
        return Files.writeString(cluster.directory().resolve(name), text);
    }
}
