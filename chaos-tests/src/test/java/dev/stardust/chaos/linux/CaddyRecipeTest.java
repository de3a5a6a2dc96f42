package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Deploys the Docker guide's recipe for HTTPS with Debian's Caddy and its internal certificate authority. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(1800)
class CaddyRecipeTest {
    @Test
    void everyHostServesTheSameCertificateAcrossAMove() throws Exception {
        String guide = Files.readString(Path.of("../docs/guides/docker.md"));
        int start = guide.indexOf("services:", guide.indexOf("### Serve HTTPS"));
        String recipe = guide.substring(start, guide.indexOf("```", start))
                .replace("image: nginx", "image: wordpress\n    mem_limit: 128m\n    command: busybox httpd -f -h /etc")
                .replace("image: caddy:2", "image: wordpress\n    mem_limit: 256m")
                .replace("--to web:80", "--to web:80 --internal-certs");
        try (NetworkHosts hosts = new NetworkHosts(9)) {
            Operator user = hosts.start();
            Cli cli = Cli.of(user.nodes(), user.at());
            Path directory = user.nodes().directory();
            SmallKernel.buildBusybox(cli);
            DebianServers.load(cli, directory);
            cli.runLong(
                            "deploy",
                            "--wait",
                            Files.writeString(directory.resolve("compose.yaml"), "name: shop\n" + recipe)
                                    .toString())
                    .ok();
            String root = "/data/caddy/pki/authorities/local/root.crt";
            Path authority = Files.writeString(
                    directory.resolve("root.crt"),
                    user.shell("shop-proxy", "until [ -s " + root + " ]; do sleep 1; done; cat " + root));
            assertServed(user, authority);

            cli.runLong("migrate", "--restart", "shop-proxy").ok();
            assertServed(user, authority);
        }
    }

    private static void assertServed(Operator user, Path authority) {
        for (Member host : user.nodes().members()) {
            String page = External.run(
                    300,
                    List.of(
                            "curl",
                            "-fsS",
                            "--noproxy",
                            "*",
                            "--retry",
                            "60",
                            "--retry-delay",
                            "2",
                            "--retry-all-errors",
                            "--cacert",
                            authority.toString(),
                            "--resolve",
                            "shop.example.org:443:" + host.address(),
                            "https://shop.example.org/group"));
            assertTrue(page.contains("www-data:x:33:"), page);
        }
    }
}
