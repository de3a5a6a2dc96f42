package dev.stardust.ops.compose;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.tools.copy.DirectoryValue;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.GuestSetup;
import dev.stardust.vm.spec.HealthCheck;
import dev.stardust.vm.spec.JobSchedule;
import dev.stardust.vm.spec.ResourceLimit;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.SandboxSettings;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.ClusterInterface;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Translates Compose projects, and reads the results as a node does. */
final class TranslationTest {
    @TempDir
    Path directory;

    private Translation translate(String text) throws IOException {
        write("compose.yaml", "name: My_App\n" + text);
        return Translation.of(GeneratedProject.options(directory, "compose.yaml"));
    }

    private void write(String name, String text) throws IOException {
        Files.createDirectories(directory.resolve(name).getParent());
        Files.writeString(directory.resolve(name), text);
    }

    private static Map<String, VmSpec> vms(Translation translation) {
        return DeploymentSpec.parse("d.yaml", translation.text()).vms().stream()
                .collect(Collectors.toMap(VmSpec::name, vm -> vm));
    }

    private static Map<String, String> values(Translation translation) throws IOException {
        Map<String, String> values = new TreeMap<>();
        for (StoredValue value : translation.values()) {
            values.put(value.name(), new String(value.read(), StandardCharsets.UTF_8));
        }
        return values;
    }

    private void assertRefused(String text, String... parts) {
        assertContains(
                assertThrows(ClusterException.class, () -> translate(text)).getMessage(), parts);
    }

    @Test
    void aWrongValueMakesNoValidKeyUnknown() throws IOException {
        String valid =
                """
                services:
                  b: {image: b}
                  a: {image: a, pull_policy: never, platform: linux, build: {context: ., no_cache: true, target: t},
                      deploy: {mode: replicated, replicas: 1, resources: {limits: {memory: 1g, cpus: 1}},
                               restart_policy: {condition: on-failure, max_attempts: 1}},
                      command: [x], environment: {A: b}, user: u, tty: true, stdin_open: true, stop_grace_period: 5s,
                      labels: {a: b}, logging: {driver: local, options: {max-size: 1m}}, sysctls: {net.a: 1},
                      ulimits: {nofile: {soft: 1, hard: 2}}, depends_on: {b: {condition: service_started, required: true}},
                      healthcheck: {test: [CMD, x], interval: 1s, retries: 1, disable: false}, container_name: c,
                      network_mode: bridge, expose: [1], ports: [{target: 80, published: 80, protocol: tcp, mode: host}],
                      volumes: [{type: volume, source: v, target: /v, read_only: false, volume: {nocopy: true}}],
                      configs: [{source: c, mode: 0400, uid: 1, gid: 1}], tmpfs: [/t], shm_size: 1m}
                volumes: {v: {external: false, driver: local}}
                configs: {c: {content: x}}
                """;
        translate(valid);
        int refused = 0;
        for (MatchResult value :
                Pattern.compile("(?<=: )[^\\s,{}\\[]+").matcher(valid).results().toList()) {
            for (String wrong : List.of("maybe", "[[]]")) {
                try {
                    translate(valid.substring(0, value.start()) + wrong + valid.substring(value.end()));
                } catch (ClusterException e) {
                    refused++;
                    assertFalse(e.getMessage().contains("unknown key"), e.getMessage());
                }
            }
        }
        assertTrue(refused > 50, refused + " refused");
    }

    @Test
    void aSecretOrConfigKeepsTheModeAndOwnerOfItsFile() throws IOException {
        write("key", "private");
        write("tool", "#!/bin/sh");
        Files.setAttribute(directory.resolve("key"), "unix:mode", 0400);
        Files.setAttribute(directory.resolve("tool"), "unix:mode", 0755);
        if (Files.getAttribute(directory, "unix:uid").equals(0)) {
            Files.setAttribute(directory.resolve("key"), "unix:uid", 999);
        }
        Translation translation = translate(
                """
                services:
                  a:
                    image: a
                    secrets: [key, {source: key, target: own, mode: 0440, uid: "7"}, other]
                    configs: [tool, text]
                secrets: {key: {file: key}, other: {external: true}}
                configs: {tool: {file: tool}, text: {content: x}}
                """);
        assertEquals(
                List.of(
                        "400:" + Files.getAttribute(directory.resolve("key"), "unix:uid"),
                        "440:7",
                        "444:0",
                        "755:" + Files.getAttribute(directory.resolve("tool"), "unix:uid"),
                        "444:0"),
                vms(translation).values().iterator().next().workload().stored().stream()
                        .map(use -> Integer.toOctalString(use.file().mode()) + ":"
                                + use.file().uid())
                        .toList());
    }

    private static void assertContains(Object text, String... parts) {
        Stream.of(parts)
                .forEach(part -> assertTrue(text.toString().contains(part), () -> "'" + part + "' is not in " + text));
    }

    @Test
    void aProjectDoesNotTakeOverOneWithASimilarName() throws IOException {
        String services = "services: {a: {image: a}}";
        String first = translate(services).text();
        write("compose.yaml", "name: my-app\n" + services);
        String second = Translation.of(GeneratedProject.options(directory, "compose.yaml"))
                .text();

        ProjectName.requireSame("my-app", first, first);
        assertContains(
                assertThrows(ClusterException.class, () -> ProjectName.requireSame("my-app", first, second))
                        .getMessage(),
                "belongs to the project my_app");
    }

    @Test
    void keepsDockersNamesAndBehaviour() throws IOException {
        Translation translation = translate(
                """
                services:
                  Web_UI:
                    image: quay.io/team/web:1.2
                    container_name: front.local
                    command: serve --title "a b"
                    restart: always
                    ports: ["127.0.0.1:8080-8081:80-81/udp"]
                    deploy: {replicas: 2, resources: {limits: {memory: 200m, cpus: "1.5"}}}
                    depends_on: {db: {condition: service_healthy}, setup: {condition: service_completed_successfully}}
                  setup: {image: tool, entrypoint: [sh, -c], command: [ls]}
                  db:
                    image: postgres
                    networks: {back: {aliases: [store]}}
                    volumes: ["Data:/data", /cache]
                    healthcheck: {test: pg_isready, start_period: 1m30s}
                networks: {back: {internal: true}}
                volumes: {Data: {x-stardust: {size: 1GiB}}}
                """);
        Map<String, VmSpec> vms = vms(translation);
        VmSpec web = vms.get("my-app-web-ui-2");
        VmSpec db = vms.get("my-app-db");

        assertEquals("team-web-1-2", web.disks().get(0).image());
        assertEquals(List.of("serve", "--title", "a b"), web.workload().args());
        assertEquals(List.of(296, 2, 1024), List.of(web.memoryMib(), web.cpus().count(), db.memoryMib()));
        assertEquals(
                List.of("web-ui", "web_ui", "front.local"),
                web.networks().get(0).cluster().names());
        assertEquals(
                "[127.0.0.1:8080:80/udp, 127.0.0.1:8081:81/udp]",
                web.networks().get(0).cluster().ports().toString());
        assertEquals(true, web.rules().freshDisk());
        assertTrue(vms.get("my-app-setup").rules().has(Startup.Role.JOB));
        assertEquals(List.of("sh", "-c"), vms.get("my-app-setup").workload().command());
        assertEquals(List.of("ls"), vms.get("my-app-setup").workload().args());
        assertEquals(
                new HealthCheck(List.of("/bin/sh", "-c", "pg_isready"), 30, 30, 3, 90, false),
                db.workload().health());
        assertEquals(
                new ClusterInterface(
                        List.of("my-app-back"), List.of("store"), "my-app-", List.of(), List.of(), List.of()),
                db.networks().get(0).cluster());
        assertEquals(
                List.of(
                        new VolumeMount("my-app-data", "/data", false, 1024, null, null, true, null, true),
                        new VolumeMount("my-app-db.cache", "/cache", false, 0, null, null, true, null, true)),
                db.extras().volumes());
        assertEquals(
                List.of("db cannot fail over: it has no restart policy. Add 'restart: unless-stopped'"),
                translation.limits());
        assertEquals(List.of(), translation.warnings());
    }

    @Test
    void keepsTheImagesOfTwoRegistriesApartAndTheVolumeOfOneReplica() throws IOException {
        Map<String, VmSpec> vms = vms(
                translate(
                        """
                services:
                  a: {image: "ghcr.io/team/app", scale: 1, volumes: ["data:/data"]}
                  b: {image: "quay.io/team/app", scale: 1}
                volumes: {data: }
                """));

        assertEquals(
                "my-app-data", vms.get("my-app-a").extras().volumes().get(0).name());
        assertNotEquals(vms.get("my-app-a").disks(), vms.get("my-app-b-1").disks());
    }

    @Test
    void refusesPortRangesThatAliasesMultiply() {
        assertRefused(
                "x-s: &s {image: a, ports: [1-2000]}\nservices:\n"
                        + IntStream.range(0, 10_000)
                                .mapToObj(i -> "  s" + i + ": *s\n")
                                .collect(Collectors.joining()),
                "more than 20000 ports");
    }

    @ParameterizedTest
    @ValueSource(strings = {"\n", "\r\n", "\r"})
    void anEnvFileMayHaveAnyLineEnds(String end) throws IOException {
        write(".env", String.join(end, "# a comment", "A=one", "B='two'", ""));

        assertEquals(
                Map.of("my-app.a.env.A", "one", "my-app.a.env.B", "two"),
                values(translate("services: {a: {image: a, environment: [A, B]}}")));
    }

    @ParameterizedTest
    @ValueSource(strings = {"# a comment\rA=one\nB=two\n", "C=three\rexport A=one\nB=two\n"})
    void anEnvFileWhoseMixedLineEndsHideAVariableIsRefused(String text) throws IOException {
        write(".env", text);

        assertRefused("services: {a: {image: '${A:?}'}}", ".env:1:1", "mixes CR and LF", "Replace each CR with LF");
    }

    @Test
    void valuesFromVariablesAppearOnlyAsReferences() throws IOException {
        write(".env", "export PASS='hun ter2'\r\nLINES=\"one\r\ntwo\\tthree\" # a comment\r\n");
        write("more.env", "FROM_FILE=${PASS}!\nPLAIN=lost\n");
        Translation translation = translate(
                """
                services:
                  a:
                    image: a
                    env_file: more.env
                    environment: [PLAIN=$$text, LINES, UNSET]
                    command: serve --password "$PASS"
                    healthcheck: {test: "check -p$PASS"}
                    x-stardust: {env: {OWN: $PASS}}
                """);

        assertEquals(
                Map.of(
                        "my-app.a.env.FROM_FILE",
                        "hun ter2!",
                        "my-app.a.env.LINES",
                        "one\ntwo\tthree",
                        "my-app.a.env.OWN",
                        "hun ter2",
                        "my-app.a.args.3",
                        "hun ter2",
                        "my-app.a.health.3",
                        "check -phun ter2"),
                values(translation));
        assertFalse(translation.text().contains("ter2"), translation::text);
        assertEquals(
                "$text", vms(translation).get("my-app-a").workload().variables().get("PLAIN"));
        assertEquals(
                List.of("serve", "--password", "{secret: my-app.a.args.3}"),
                vms(translation).get("my-app-a").workload().args());
    }

    @Test
    void copiesBoundFilesAndReadOnlyDirectoriesButPinsWritableOnes() throws IOException {
        write("site/index.html", "page");
        Translation translation = translate(
                """
                services:
                  free: {image: a, restart: always, volumes: ["./site:/srv:ro", "./site/index.html:/page:ro"], secrets: [key], configs: [{source: text, mode: 0400}]}
                  pinned: {image: a, restart: always, volumes: ["./new:/data"]}
                secrets: {key: {external: true, name: of-the-cluster}}
                configs: {text: {content: hello}}
                """);

        assertEquals(
                List.of("/srv", "/page", "/run/secrets/key", "/text"),
                vms(translation).get("my-app-free").workload().secretUses().stream()
                        .map(use -> use.file().path())
                        .toList());
        assertContains(translation.text(), "secret: of-the-cluster", "mode: '0400'");
        assertEquals("hello", values(translation).get("my-app.configs.text"));
        DirectoryValue.validate(translation.values().iterator().next().read());
        assertEquals(Set.of(directory.resolve("new")), translation.hostPaths());
        assertEquals(1, translation.limits().size());
        assertContains(translation.limits(), "pinned cannot migrate or fail over", "'--binds volumes'");
    }

    @Test
    void reportsEveryKeyWithoutEffectAndEveryImpossibleOneWithItsLine() throws IOException {
        assertContains(
                translate(
                                "version: '3'\nservices:\n  a:\n    image: a\n    deploy:\n      resources: {reservations: {memory: 1g}}\n    x-note: 1")
                        .warnings(),
                "compose.yaml:2:1: version: has no effect",
                "compose.yaml:7:34: services.a.deploy.resources.reservations.memory: has no effect");
        assertRefused(
                """
                services:
                  a:
                    image: a
                    network_mode: host
                    volumes: ["/var/run/docker.sock:/sock", "data:/data"]
                    enviroment: {}
                  b:
                    image: a
                    volumes: ["data:/data:ro"]
                    healthcheck: {intervall: 1s}
                volumes: {data: }
                """,
                "compose.yaml:5:5: services.a.network_mode: this cannot work",
                "compose.yaml:6:15: services.a.volumes: this cannot work in Stardust: there is no Docker socket",
                "compose.yaml:7:5: services.a.enviroment: unknown key, or not allowed here; did you mean environment?",
                "did you mean interval?");
        assertRefused(
                "services:\n  a:\n    image: a\n    x-stardust: {priorty: 1}",
                "compose.yaml:5:18: services.a",
                "did you mean priority?");
        assertRefused(
                "services: {a: {image: a, depends_on: [b]}, b: {image: a, depends_on: [a]}}", "cycle: a -> b -> a");
        assertRefused("services: {a: {image: a, scale: 0}}", "every service has 0 replicas");
        assertRefused("services: {a: {extends: b}, b: {extends: a}}", "'extends' forms a cycle");
        assertRefused(
                "services: {a: {image: '${NONE:?choose one}'}}",
                "compose.yaml:2:16: the required variable NONE has no value (choose one)");
    }

    @Test
    void includedProjectsHaveTheirOwnDirectoryAndVariables() throws IOException {
        write("db/.env", "TAG=16");
        write(
                "db/compose.yaml",
                "include: [../compose.yaml]\nservices: {db: {image: 'pg:$TAG', volumes: ['./data:/d']}}");
        Translation translation =
                translate("include: [db/compose.yaml]\nservices: {web: {image: 'web:${TAG:-1}', depends_on: [db]}}");

        assertEquals(
                List.of("pg:16", "web:1"),
                translation.images().stream().map(ServiceImage::reference).toList());
        assertEquals(Set.of(directory.resolve("db/data")), translation.hostPaths());
        assertRefused("include: [absent.yaml]", "cannot read the file absent.yaml");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "null", "{}"})
    void anOverrideCanRemoveAService(String value) throws IOException {
        write("a.yaml", "name: p\nservices: {a: {image: a}, b: {image: a, pid: host}}");
        write("b.yaml", "services:\n  b: !reset " + value);

        assertEquals(
                Set.of("p-a"),
                vms(Translation.of(GeneratedProject.options(directory, "a.yaml", "b.yaml")))
                        .keySet());
    }

    @Test
    void translatesLimitsAndKernelSettings() throws IOException {
        GuestSetup setup = vms(translate(
                        """
                services:
                  a:
                    image: a
                    ulimits: {memlock: -1, nofile: {soft: 10, hard: 20}}
                    sysctls: [net.core.somaxconn=1024]
                    extra_hosts: ["db:10.0.0.1", "db:::1"]
                    volumes: [{type: tmpfs, target: /t, tmpfs: {mode: "1770"}}]
                """))
                .get("my-app-a")
                .workload()
                .setup();

        assertEquals(
                Map.of("memlock", new ResourceLimit(-1, -1), "nofile", new ResourceLimit(10, 20)), setup.ulimits());
        assertEquals(Map.of("net.core.somaxconn", "1024"), setup.sysctls());
        assertEquals(Map.of("db", "10.0.0.1"), setup.hosts());
        assertEquals(Map.of("/t", "mode=1770"), setup.tmpfs());
    }

    @Test
    void translatesPrivilegesAndTheMemoryLimit() throws IOException {
        var vms = vms(
                translate(
                        """
                services:
                  a:
                    image: a
                    init: true
                    cap_drop: [ALL]
                    cap_add: [CAP_CHOWN]
                    security_opt: ["no-new-privileges:true"]
                    mem_limit: 16m
                    tmpfs: ["/run:uid=1000"]
                    configs: [{source: c, target: /run/c}]
                  b: {image: a, privileged: true, cap_drop: [ALL], security_opt: [no-new-privileges=false], tmpfs: /run}
                configs: {c: {content: text}}
                """));
        GuestSetup setup = vms.get("my-app-a").workload().setup();

        assertEquals(new SandboxSettings(List.of("CHOWN"), List.of("ALL"), true, true, 112), setup.sandbox());
        assertEquals(16, setup.sandbox().limitMib(vms.get("my-app-a").memoryMib()));
        assertEquals(Map.of("/run", "uid=1000"), setup.tmpfs());
        assertEquals(GuestSetup.NONE, vms.get("my-app-b").workload().guest());
    }

    @Test
    void theLogKeepsAllRotatedFilesUpToItsLimit() throws IOException {
        String file = "services: {a: {image: a, logging: {driver: journald, options: {max-size: 10m, max-file: %d}}}}";

        assertContains(translate(file.formatted(3)).text(), "size: 30MiB", "journal: true");
        Translation large = translate(file.formatted(100));
        assertContains(large.text(), "size: 256MiB");
        assertContains(large.warnings(), "keeps only 256 MiB");
    }

    @ParameterizedTest
    @CsvSource({"64, 64", "65, 1", "1024, 1"})
    void manyValuesFromAFileShareOneSecret(int variables, int secrets) throws IOException {
        write(
                "a.env",
                IntStream.range(0, variables)
                        .mapToObj("V%d=hidden\n"::formatted)
                        .collect(Collectors.joining()));
        Translation translation = translate("services: {a: {image: a, env_file: a.env}}");

        assertEquals(secrets, translation.values().size());
        assertEquals(
                variables,
                vms(translation).get("my-app-a").workload().variables().size());
        assertFalse(translation.text().contains("hidden"));
        assertContains(values(translation), secrets == 1 ? "V64=hidden\0" : "V63=hidden");
    }

    @Test
    void aRawEnvFileKeepsQuotesAndDollars() throws IOException {
        write("a.env", "# a comment\n\nA='$B' # c\nUNSET\n");

        assertEquals(
                Map.of("my-app.a.env.A", "'$B' # c"),
                values(translate("services: {a: {image: a, env_file: [{path: a.env, format: raw}]}}")));
    }

    @Test
    void anEmptyEntrypointRunsTheCommand() throws IOException {
        assertEquals(
                List.of("ls", "-l"),
                vms(translate("services: {a: {image: a, entrypoint: '', command: ls -l}}"))
                        .get("my-app-a")
                        .workload()
                        .command());
    }

    @Test
    void aScheduledServiceIsAJobThatCanFail() throws IOException {
        Translation translation =
                translate("services: {a: {image: a, restart: always, x-stardust: {schedule: '@daily'}}}");
        RunPolicy rules = vms(translation).get("my-app-a").rules();

        assertEquals(new JobSchedule("0 0 * * *", "UTC"), rules.schedule());
        assertEquals(List.of(RunPolicy.Restart.ON_FAILURE, 5), List.of(rules.restart(), rules.tries()));
        assertContains(translation.warnings(), "the service is a job");
        assertEquals(List.of(), translation.limits());
    }

    @Test
    void aRootIsDisposableUnlessTheFileKeepsIt() throws IOException {
        String service = "services: {a: {image: a, restart: always%s}}";

        assertEquals("true true", describeRoot(service.formatted("")));
        assertEquals("null false", describeRoot("x-stardust: {recreate: false}\n" + service.formatted("")));
        assertEquals("null false", describeRoot(service.formatted(", x-stardust: {recreate: false}")));
        assertEquals("true false", describeRoot(service.formatted(", x-stardust: {durability: replicated}")));
    }

    /** Returns whether a deploy, and whether a failover, may discard the root of service a. */
    private String describeRoot(String file) throws IOException {
        RunPolicy rules = vms(translate(file)).get("my-app-a").rules();
        return rules.recreate() + " " + rules.acceptsLoss();
    }

    @Test
    void refusesVariablesThatExplode() throws IOException {
        write(".env", "A=x\n" + "A=$A$A\n".repeat(60));

        assertRefused("services: {a: {image: a}}", "the variables expand to more than 8 MiB");
    }

    @Test
    void theTextHasEveryValueUnchanged() throws IOException {
        Random random = new Random(1);
        List<String> pieces = List.of(
                "null", "~", "true", "0644", "1e3", " ", "\n", "\r", "\t", ": ", " #", "-", "'", "\"", "\\", "{", "*",
                "&", "!", "é", "\u0085", "\u2028", "\u007f", "a", "<<", "|", "");
        List<String> words = IntStream.range(0, 250)
                .mapToObj(i -> random.ints(1 + random.nextInt(3), 0, pieces.size())
                        .mapToObj(pieces::get)
                        .collect(Collectors.joining()))
                .toList();
        String escaped = words.stream()
                .map(word -> word.chars().mapToObj("\\u%04x"::formatted).collect(Collectors.joining("", "\"", "\"")))
                .collect(Collectors.joining(", "));

        assertEquals(
                words,
                vms(translate("services: {a: {image: a, command: [" + escaped + "]}}"))
                        .get("my-app-a")
                        .workload()
                        .args());
    }

    @Test
    void aDamagedProjectIsTranslatedOrRefusedButNeverCrashes() throws IOException {
        List<String> pieces = List.of(
                "",
                "[]",
                "{}",
                "[[a]]",
                "[{}]",
                "{a: }",
                "[~]",
                "~",
                "-1",
                "a:b:c:d",
                "$",
                "${",
                "!reset",
                "!override {}",
                "/",
                "true",
                "\"\\0\"",
                "''");
        int translated = 0;
        for (int seed = 0; seed < 400; seed++) {
            Random random = new Random(seed);
            new GeneratedProject(seed / 20).write(directory);
            Path file = directory.resolve(GeneratedProject.FILES.get(random.nextInt(GeneratedProject.FILES.size())));
            List<String> lines = new ArrayList<>(Files.readAllLines(file));
            int line = random.nextInt(lines.size());
            lines.set(
                    line,
                    lines.get(line)
                            .replaceFirst(
                                    "(?<=[:=-]) ?[^:]*$|(?<=: ).*",
                                    Matcher.quoteReplacement(" " + pieces.get(random.nextInt(pieces.size())))));
            Files.write(file, lines);
            try {
                vms(Translation.of(GeneratedProject.options(directory, "compose.yaml", "override.yaml")));
                translated++;
            } catch (ClusterException e) {
                assertTrue(e.getMessage().matches("(?s)[a-z/]*\\.(yaml|env).*"), e::getMessage);
            } catch (RuntimeException e) {
                throw new AssertionError("seed " + seed + ": " + lines.get(line), e);
            }
        }
        assertTrue(translated > 40, "only " + translated + " projects were translated");
    }
}
