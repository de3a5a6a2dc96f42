package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.cluster.background.Background;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneOffset;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Uploads files to Debian's WordPress, whose two web servers and scheduled job share a volume, while everything that can happen to it happens. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(3600)
class WordPressTest {
    private static final String UPLOADS = "/usr/share/wordpress/wp-content/uploads";
    private static final String SERVER = "blog-uploads-nfs";

    private static final String PROJECT =
            """
            name: blog
            x-stardust: {update: {healthyS: 0, drainS: 5, deadlineS: 900}}
            x-wordpress: &wordpress
              image: wordpress
              user: www-data
              mem_limit: 256m
              working_dir: /usr/share/wordpress
              volumes: ["uploads:%2$s"]
              depends_on: {db: {condition: service_healthy}}
            services:
              db:
                image: wordpress
                mem_limit: 320m
                restart: always
                command: mariadbd --no-defaults --user=root --datadir=/var/lib/mysql --socket=/run/db --skip-grant-tables --skip-name-resolve
                  --innodb-log-file-size=8M --innodb-buffer-pool-size=32M --connect-timeout=120
                volumes: ["data:/var/lib/mysql"]
                x-stardust: {health: {port: 3306, startPeriodS: 600, timeoutS: 60, restart: false}}
              web:
                <<: *wordpress
                scale: 2
                restart: always
                command: php -S 0.0.0.0:80
                environment: {VERSION: "%1$d"}
                ports: ["8080:80"]
                x-stardust: {health: {port: 80, startPeriodS: 600, timeoutS: 60, restart: false}}
              index:
                <<: *wordpress
                command: [sh, -c, 'ls %2$s | wc -l >>%2$s/runs']
                x-stardust: {schedule: "*/2 * * * *"}
            volumes: {data: , uploads: }
            """;

    private static final String LOCK = "$f = fopen('" + UPLOADS + "/lock', 'c'); ";

    private final HttpClient http = HttpClient.newBuilder()
            .proxy(HttpClient.Builder.NO_PROXY)
            .version(HttpClient.Version.HTTP_1_1)
            .build();

    /** The content of each acknowledged upload, by its path. */
    private final Map<String, String> acknowledged = new ConcurrentHashMap<>();

    private volatile boolean uploading = true;
    private volatile String site;
    private Operator user;
    private Cli cli;
    private Path file;

    @Test
    void losesNoAcknowledgedUpload() throws Exception {
        try (NetworkHosts hosts = new NetworkHosts(9)) {
            user = hosts.start();
            cli = Cli.of(user.nodes(), user.at());
            site = "http://" + user.at().address() + ":8080";
            user.out("cluster set rebalance off");
            SmallKernel.buildBusybox(cli);
            DebianServers.load(cli, user.nodes().directory());
            file = user.nodes().directory().resolve("compose.yaml");
            deploy(1);
            String installed = stardust("deployment", "run", "blog", "web", "php", "set-up.php");
            String password = installed
                    .substring(installed.lastIndexOf("password ") + "password ".length())
                    .strip();
            FutureTask<Void> uploads = new FutureTask<>(() -> upload(password));
            Background.shared().run("uploads", uploads);
            try {
                awaitUploads("the deploy");
                deploy(2);
                awaitUploads("an update");
                stardust("deployment", "rollback", "blog");
                assertEquals("1\n", user.shell("blog-web-2", "echo $VERSION"));
                awaitUploads("a rollback");
                migrateAll();
                loseTheFileServersHost(hosts);
            } finally {
                uploading = false;
            }
            uploads.get();
            for (Map.Entry<String, String> upload : acknowledged.entrySet()) {
                assertEquals(
                        upload.getValue(),
                        send(HttpRequest.newBuilder(URI.create(site + upload.getKey())))
                                .body(),
                        upload.getKey());
            }
            System.out.println("all " + acknowledged.size() + " acknowledged uploads are intact");
        }
    }

    private String stardust(String... arguments) throws Exception {
        return cli.runLong(arguments).ok().out();
    }

    private void deploy(int version) throws Exception {
        stardust(
                "deploy",
                "--wait",
                Files.writeString(file, PROJECT.formatted(version, UPLOADS)).toString());
    }

    /** Leaves the file server and the job on node-3, and the other VMs elsewhere. */
    private void migrateAll() throws Exception {
        for (String vm : List.of("blog-db", "blog-web-1", "blog-web-2", SERVER)) {
            String target = vm.equals(SERVER) ? "node-3" : user.of(vm, "host").equals("node-1") ? "node-2" : "node-1";
            if (user.of(vm, "host").equals(target)) {
                stardust("migrate", vm, "--to", "node-2");
            }
            stardust("migrate", vm, "--to", target);
            awaitUploads("the migration of " + vm);
        }
        if (!user.of("blog-index", "host").equals("node-3")) {
            stardust("migrate", "blog-index", "--to", "node-3");
        }
    }

    private void loseTheFileServersHost(NetworkHosts hosts) throws Exception {
        stardust(
                "exec", "-d", "blog-web-1", "php", "-r", LOCK + "flock($f, LOCK_EX); touch('/tmp/held'); sleep(9999);");
        user.shell("blog-web-1", "until [ -e /tmp/held ]; do sleep 1; done");
        assertEquals("locked", tryLock());
        user.awaitFailoverReady(SERVER);
        user.await("/volumes/blog-uploads", "", "healthy");

        long beganNs = System.nanoTime();
        LocalCluster.killHost(hosts.member("node-3"));
        eventually(
                Duration.ofMinutes(15),
                "a write succeeds",
                () -> assertDoesNotThrow(() ->
                                        cli.runLong("exec", "blog-web-2", "sh", "-c", "echo x >" + UPLOADS + "/probe"))
                                .code()
                        == 0);
        System.out.println("the failover stalled writes for "
                + TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - beganNs) + " s");

        awaitUploads("the failover");
        assertEquals("locked", tryLock(), "the lock has survived");
        String runs = "cat " + UPLOADS + "/runs | wc -l";
        String before = user.shell("blog-web-2", runs);
        eventually(Duration.ofMinutes(15), "the job runs on another host", () -> !assertDoesNotThrow(
                        () -> user.shell("blog-web-2", runs))
                .equals(before));
    }

    private String tryLock() throws Exception {
        return stardust(
                "exec", "blog-web-2", "php", "-r", LOCK + "echo flock($f, LOCK_EX | LOCK_NB) ? 'free' : 'locked';");
    }

    private void awaitUploads(String event) {
        int before = acknowledged.size();
        eventually(Duration.ofMinutes(15), "uploads succeed after " + event, () -> acknowledged.size() >= before + 2);
        System.out.println(LocalTime.now(ZoneOffset.UTC) + ": " + acknowledged.size() + " uploads after " + event);
    }

    private Void upload(String password) throws InterruptedException {
        for (int n = 0; uploading; n++) {
            String content = ("upload " + n + "\n").repeat(5_000);
            try {
                HttpResponse<String> response = send(HttpRequest.newBuilder(
                                URI.create(site + "/?rest_route=/wp/v2/media"))
                        .header(
                                "Authorization",
                                "Basic "
                                        + Base64.getEncoder()
                                                .encodeToString(("admin:" + password).getBytes(StandardCharsets.UTF_8)))
                        .header("Content-Type", "text/plain")
                        .header("Content-Disposition", "attachment; filename=file" + n + ".txt")
                        .POST(HttpRequest.BodyPublishers.ofString(content)));
                if (response.statusCode() == 201) {
                    acknowledged.put(
                            URI.create(new ObjectMapper()
                                            .readTree(response.body())
                                            .path("source_url")
                                            .asText())
                                    .getPath(),
                            content);
                } else {
                    System.out.println("upload " + n + " was refused: " + response.statusCode() + " "
                            + response.body().lines().findFirst().orElse(""));
                }
            } catch (IOException e) {
                System.out.println("upload " + n + " failed: " + e);
            }
            Thread.sleep(1_000);
        }
        return null;
    }

    private HttpResponse<String> send(HttpRequest.Builder request) throws IOException, InterruptedException {
        return http.send(request.timeout(Duration.ofMinutes(3)).build(), HttpResponse.BodyHandlers.ofString());
    }
}
