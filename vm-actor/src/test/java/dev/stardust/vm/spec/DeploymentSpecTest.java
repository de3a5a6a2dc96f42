package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.BooleanNode;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.upgrade.OldValues;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DeploymentSpecTest {
    private static final String GOOD =
            """
            # six of one kind and one of another
            name: demo
            vms:
              - name: web
                count: 2
                image: debian
                memory: 256MiB
                args: "fill_mib=16 rate_mibs=2"
                disks:
                  - {image: data, readonly: true, limit: 100MiB/s, iops: 2000}
                isolation: strict
                cpu: x86-64-v3
                labels: {tier: front, n: 1}
                restart: never
                spread: true
              - name: db
                base: warm
                cpus: 1
                kernel: /boot/guest.elf
                networks:
                  - {mac: 02:53:44:00:01:02, limit: 100Mbit, ports: [8080:80/tcp, "22022-22022:22"]}
                  - {type: bridged, bridge: br0, mtu: 9000}
                rng: true
                vsock: true
                balloon: true
                cd: debian-iso
                console: virtio
            """;

    @Test
    void acceptsQuotedNumbers() {
        String plain = GOOD.replace("spread: true", "health: {port: 80, intervalS: 7, timeoutS: 2, retries: 4}");
        String quoted = plain.replaceAll(": ([0-9]+)([,}\n])", ": \"$1\"$2");
        assertTrue(quoted.contains("count: \"2\"") && quoted.contains("mtu: \"9000\""), quoted);
        assertEquals(DeploymentSpec.parse("d.yaml", plain), DeploymentSpec.parse("d.yaml", quoted));
        for (String wrong : List.of("", "two", "2.5", "-2", "0")) {
            assertThrows(
                    SpecException.class,
                    () -> DeploymentSpec.parse("d.yaml", GOOD.replace("count: 2", "count: \"" + wrong + "\"")));
        }
    }

    @Test
    void parsesReplicasAndDefaults() {
        DeploymentSpec spec = DeploymentSpec.parse("demo.yaml", GOOD);
        assertEquals("demo", spec.name());
        assertEquals(
                List.of("web-1", "web-2", "db"),
                spec.vms().stream().map(VmSpec::name).toList());
        assertEquals(
                VmSpec.builder()
                        .name("web-2")
                        .memoryMib(256)
                        .cpus(new Cpus(1, CpuTemplate.X86_64_V3))
                        .boot(Boot.of(null, "fill_mib=16 rate_mibs=2"))
                        .disks(List.of(
                                new VmSpec.Disk("debian", false, DiskLimit.NONE, null),
                                new VmSpec.Disk("data", true, new DiskLimit(100, 2000), null)))
                        .strict(true)
                        .labels(Map.of("tier", "front", "n", "1"))
                        .spread("demo/web")
                        .replicaGroup(OldValues.replicaGroup("web-2"))
                        .build(),
                spec.vms().get(1));
        assertEquals(
                VmSpec.builder()
                        .name("db")
                        .base("warm")
                        .boot(Boot.of("/boot/guest.elf", ""))
                        .networks(List.of(
                                new VmSpec.Network(
                                        null,
                                        "02:53:44:00:01:02",
                                        1500,
                                        100,
                                        List.of(new PortForward(8080, 80), new PortForward(22022, 22))),
                                new VmSpec.Network("br0", null, 9000, 0, List.of())))
                        .extras(MachineOptions.builder()
                                .devices(Map.of(
                                        "rng", BooleanNode.TRUE,
                                        "vsock", BooleanNode.TRUE,
                                        "balloon", BooleanNode.TRUE,
                                        "cd", TextNode.valueOf("debian-iso"),
                                        "terminal", BooleanNode.TRUE))
                                .volumes(List.of())
                                .folders(List.of())
                                .build())
                        .replicaGroup(OldValues.replicaGroup("db"))
                        .build(),
                spec.vms().get(2));
    }

    @Test
    void spreadDeploymentFormsOneGroupUnlessAnEntryHasItsOwn() {
        String text = "name: d\nspread: true\nvms:\n- {name: a, memory: 8MiB}\n- {name: b, memory: 8MiB, spread: true}";
        assertEquals(
                List.of("d", "d/b"),
                DeploymentSpec.parse("f", text).vms().stream()
                        .map(VmSpec::spread)
                        .toList());
    }

    private static List<VolumeMount> volumes(String fields) {
        return DeploymentSpec.parse("f", "name: d\nvms:\n- {name: a, memory: 8MiB, volumes: [" + fields + "]}")
                .vms()
                .get(0)
                .extras()
                .volumes();
    }

    @Test
    void volumesHaveANameAndAMountPoint() {
        assertEquals(
                List.of(new VolumeMount("data", "/data", false, 0), new VolumeMount("l.1", "/var/log", true, 2048)),
                volumes("{name: data, path: /data}, {name: l.1, path: /var/log, readOnly: true, size: 2GiB}"));
    }

    @Test
    void hostDirectoriesAndVolumesCanBeMixed() {
        String text = "name: d\nvms:\n- {name: a, count: 2, memory: 8MiB, volumes: [{folder: /srv/a b, path: /b},"
                + " {name: v, path: /v, readOnly: true}, {folder: /, path: /host, readOnly: true}]}";
        MachineOptions extras = DeploymentSpec.parse("f", text).vms().get(1).extras();
        assertEquals(
                List.of(new BindMount("/srv/a b", "/b", false), new BindMount("/", "/host", true)), extras.folders());
        assertEquals(List.of(new VolumeMount("v", "/v", true, 0)), extras.volumes());
        assertEquals(extras, Json.read(Json.write(extras), MachineOptions.class));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "{name: /srv, path: /data}|to mount a host directory, use 'folder'",
                "{folder: srv, path: /data}|an absolute path",
                "{folder: /srv/../etc, path: /data}|an absolute path",
                "{folder: /srv}|vms[0].volumes[0].path",
                "{folder: /srv, path: /data, size: 1GiB}|unknown field",
                "{folder: /srv, name: a, path: /data}|or 'folder' (a host directory), not both",
                "{folder: /srv, path: /a}, {name: b, path: /a}|already",
                "{name: data}|vms[0].volumes[0].path",
                "{name: data, path: /proc/x}|a mount point must be",
                "{name: data, path: /a, size: 1MiB}|a volume size must be",
                "{name: data, path: /a}, {name: data, path: /b}|already",
                "{name: a, path: /a}, {name: b, path: /a}|already"
            })
    void invalidVolumeErrorNamesItsField(String fields, String why) {
        SpecException refused = assertThrows(SpecException.class, () -> volumes(fields));
        assertTrue(refused.getMessage().contains(why), refused.getMessage());
    }

    @Test
    void parsesTheExample() throws Exception {
        Path example = Path.of("../examples/demo.yaml");
        DeploymentSpec spec = DeploymentSpec.parse(example.toString(), Files.readString(example));
        assertEquals(6, spec.vms().size());
        assertEquals("star-6", spec.vms().get(5).name());
        assertTrue(spec.vms().get(5).spread().startsWith("demo"));
    }

    @Test
    void parsesTheLinuxVmExample() throws Exception {
        Path example = Path.of("../examples/web.yaml");
        VmSpec web = DeploymentSpec.parse(example.toString(), Files.readString(example))
                .vms()
                .get(0);
        assertEquals("busybox", web.disks().get(0).image());
        assertEquals(
                List.of("httpd", "-f", "-p", "80", "-h", "/var/www"),
                web.workload().command());
        assertEquals(5, web.workload().health().intervalS());
        assertEquals(8080, web.networks().get(0).ports().get(0).hostPort());
        assertEquals(Hypervisor.AUTO, web.hypervisor());
    }

    @Test
    void parsesTheLinuxVmsOfTheUserGuide() throws Exception {
        String guide = Files.readString(Path.of("../docs/guides/deployments.md"));
        Matcher blocks = Pattern.compile("(?s)```(yaml|json)\\n(.*?)```").matcher(guide);
        int read = 0;
        while (blocks.find()) {
            // The example that lists all fields contains mutually exclusive ones.
            if (blocks.group(2).contains("httpd")) {
                DeploymentSpec.parse("user-guide." + blocks.group(1), blocks.group(2));
                read++;
            }
        }
        assertEquals(2, read);
    }

    @Test
    void equivalentJsonGivesTheSameSpec() {
        String json =
                """
                {\t"name": "demo",
                \t"vms": [{"name": "a", "memory": "1GiB", "spread": true, "labels": {"k": "v"}}]}
                """;
        String yaml = "name: demo\nvms:\n- {name: a, memory: 1GiB, spread: true, labels: {k: v}}\n";
        assertEquals(DeploymentSpec.parse("x.yaml", yaml), DeploymentSpec.parse("x.json", json));
        assertEquals(1024, DeploymentSpec.parse("x.json", json).vms().get(0).memoryMib());
    }

    @Test
    void reportsAllErrorsWithPositionsAndSuggestions() {
        String text =
                """
                name: demo
                vms:
                  - name: web
                    memroy: 256MiB
                    cpus: 33
                  - name: Web_2
                    memory: 4097GiB
                    disks:
                      - {imagee: x}
                    zzz: 1
                replicas: 3
                """;
        assertEquals(
                List.of(
                        "d.yaml:4:5: vms[0].memroy: unknown field; did you mean memory?",
                        "d.yaml:5:11: vms[0].cpus: expected an integer from 1 to 32, got '33'",
                        "d.yaml:6:11: vms[1].name: expected a name of 1 to 40 characters from a-z, 0-9 and -, got"
                                + " 'Web_2'",
                        "d.yaml:7:13: vms[1].memory: expected a memory size like 256MiB or 1GiB (from 8MiB to"
                                + " 4194304MiB), got '4097GiB'",
                        "d.yaml:9:9: vms[1].disks[0].image: missing required field: expected an image name",
                        "d.yaml:9:10: vms[1].disks[0].imagee: unknown field; did you mean image?",
                        "d.yaml:10:5: vms[1].zzz: unknown field; valid fields are name, count, image, base, memory,"
                                + " cpus, cpu,"
                                + " kernel, initrd, args, fastBoot, cmdline, boot, isoEntry, modules, diskSize, disks,"
                                + " networks, ports, aliases, egress, http, rng, vsock, balloon, cd, console, volumes,"
                                + " persistentMemory, secureBoot, dedup, durability, log, imageVolumes, sockets,"
                                + " maxCpus, maxMemory, restart, restartFrom, rebalance, priority, idleTimeout,"
                                + " placement, gc, freshDisk, pruneReplicas, minCopies, recreate, schedule, timeZone,"
                                + " updateConfig, rollbackConfig,"
                                + " isolation, labels, spread, hypervisor, runtime, command, env, envFrom, workdir,"
                                + " user, secrets, tty, stdin, health, hostname, hosts, dns, tmpfs, readOnly,"
                                + " stopSignal, stopTimeoutS, sysctls, ulimits, capAdd, capDrop, noNewPrivileges, init,"
                                + " reservedMemory, files, job, dependsOn, snapshots",
                        "d.yaml:11:1: replicas: unknown field; valid fields are name, vms, spread, update, network, prefix, recreate"),
                errors("d.yaml", text));
    }

    @Test
    void eachLimitIsChecked() {
        refused("memory: 7MiB", "from 8MiB to 4194304MiB");
        refused("memory: 5", "a memory size like 256MiB");
        refused("memory: lots", "a memory size like 256MiB");
        refused("memory: 8MiB\n    count: 0", "1 to 1000");
        refused("memory: 8MiB\n    count: 1001", "1 to 1000");
        refused(
                "memory: 8MiB\n    restart: often",
                "expected never, always, unless-stopped or on-failure[:N], got 'often'");
        refused("memory: 8MiB\n    isolation: none", "shared or strict");
        refused("memory: 8MiB\n    args: " + "x".repeat(2048), "at most 2047 bytes");
        refused("memory: 8MiB\n    args: \"a\\nb\"", "printable ASCII");
        refused("memory: 8MiB\n    spread: often", "true or false");
        refused("memory: 8MiB\n    kernel: guest.elf", "absolute path");
        refused("memory: 8MiB\n    labels: {a: [1]}", "label");
        refused("memory: 8MiB\n    memory: 9MiB", "duplicate field");
        refused("memory: 8MiB\n    networks: [" + "{},".repeat(5) + "]", "at most 4 items");
        refused("memory: 8MiB\n    count: 2\n    networks: [{ports: [80:80]}]", "replicas cannot share this value");
        refused("memory: 8MiB\n    disks: [" + "{image: a},".repeat(9) + "]", "at most 8 items");
        assertTrue(errors("f", "name: d\nvms: [{name: " + "a".repeat(39) + ", count: 9, memory: 8MiB}]")
                .get(0)
                .contains("longer than 40"));
        assertTrue(errors("f", "name: d\nvms: []").get(0).contains("at least one VM"));
        assertTrue(errors("f", "name: d\nvms:\n" + "- {name: NAME, count: 1000, memory: 8MiB}\n".repeat(11))
                .get(0)
                .contains("a name of 1 to 40"));
    }

    @Test
    void eachLimitOfANetworkIsChecked() {
        for (String[] network : new String[][] {
            {"type: host", "expected nat, bridged or cluster"},
            {"type: bridged", "missing required field for 'type: bridged'"},
            {"type: bridged, bridge: br/0", "expected the name of a bridge on the hosts"},
            {"bridge: br0", "a nat network has no bridge"},
            {"mac: 01:00:00:00:00:00", "expected a MAC address with an even first byte"},
            {"mtu: 575", "576 to 9000"},
            {"limit: 100", "like 100Mbit, got"},
            {"limit: 0Mbit", "like 100Mbit, got"},
            {"ports: [80]", "only 'run' and 'clone' choose a free host port: write HOST_PORT:GUEST_PORT, like 8080:80"},
            {
                "ports: [http]",
                "like 8080:80 or 8000-8003:80-83, or [ADDRESS::]GUEST_PORT[/udp] for a free host port, got 'http'"
            },
            {"ports: [80:65536]", "expected the same number of host and guest ports"},
            {"ports: [80-82:80-81]", "expected the same number of host and guest ports"},
            {"ports: [82-80:82-80]", "expected the same number of host and guest ports"},
            {"ports: [65530-65536:1-7]", "expected the same number of host and guest ports"},
            {"ports: ['53:53/sctp']", "got '53:53/sctp'"},
            {"ports: ['[::1]:80:80']", "on IPv4 only"},
            {"ports: [100-116:100-116]", "expected at most 16 ports, got 17"},
            {"type: bridged, bridge: br0, ports: [80:80]", "only on a network with 'type: nat'"},
            {"port: [80:80]", "did you mean ports?"}
        }) {
            refused("memory: 8MiB\n    networks: [{" + network[0] + "}]", network[1]);
        }
    }

    @Test
    void rejectsDuplicateNamesIncludingGeneratedOnes() {
        assertEquals(
                List.of("f:4:9: vms[1].name: the name a-2 is already used by vms[0]"),
                errors("f", "name: d\nvms:\n- {name: a, count: 2, memory: 8MiB}\n- name: a-2\n  memory: 8MiB\n"));
    }

    @Test
    void rejectsUnsupportedSyntaxWithItsPosition() {
        assertTrue(errors("f.yaml", "name: [a").get(0).startsWith("f.yaml:1:9: "));
        assertEquals(List.of("f.yaml: the document is empty"), errors("f.yaml", "# nothing\n"));
        assertTrue(errors("f.yaml", "name: a\nvms: []\n---\nname: b\n").get(0).contains("second document"));
        assertTrue(errors("f.yaml", "name: !!java.lang.String a\n").get(0).contains("tags"));
        assertTrue(errors("f.json", "{\"name\": }").get(0).startsWith("f.json:1:10: "));
        assertTrue(errors("f.yaml", "- a\n").get(0).contains("expected a map of fields"));
        assertTrue(errors("f.yaml", "[".repeat(1000)).get(0).contains("depth"));
        assertTrue(errors("f.yaml", "x".repeat(DocumentParser.MAX_CHARACTERS + 1))
                .get(0)
                .contains("too long"));
    }

    @Property(tries = 1000, seed = "1")
    void anyTextGivesASpecOrASpecException(@ForAll String text) {
        parse("f.yaml", text);
        parse("f.json", text);
    }

    @Property(tries = 2000, seed = "1")
    void aDamagedFileGivesASpecOrASpecException(@ForAll("damaged") String text) {
        parse("f.yaml", text);
    }

    @Test
    void containerRejectsTheFieldsOfVms() {
        String file = "name: a\nvms: [{name: a, image: box, runtime: container%s}]";
        assertEquals(
                Hypervisor.CONTAINER,
                DeploymentSpec.parse("f", file.formatted("")).vms().get(0).hypervisor());
        for (String field : List.of("hypervisor: qemu", "balloon: true", "maxCpus: 4", "args: quiet")) {
            SpecException refused =
                    assertThrows(SpecException.class, () -> DeploymentSpec.parse("f", file.formatted(", " + field)));
            assertTrue(refused.getMessage().contains("container"), refused.getMessage());
        }
    }

    @Provide
    Arbitrary<String> damaged() {
        Arbitrary<String> pieces = Arbitraries.of(
                "- ",
                ": ",
                "\n",
                "\n  ",
                "{",
                "}",
                "[",
                "]",
                "&a ",
                "*a",
                "!!int ",
                "? ",
                "| ",
                "> ",
                "'",
                "\"",
                "#",
                "%YAML 9.9\n",
                "---\n",
                "...\n",
                "null",
                "-1",
                "1e999",
                "0x_",
                "999999999999999",
                "\t",
                "\u0000",
                "name",
                "memory",
                "vms",
                "<<: ",
                "\ud800",
                "@",
                "`");
        return net.jqwik.api.Combinators.combine(
                        Arbitraries.integers().between(0, GOOD.length() - 1),
                        Arbitraries.integers().between(0, 20),
                        pieces.list().ofMaxSize(4))
                .as((at, cut, put) -> GOOD.substring(0, at)
                        + String.join("", put)
                        + GOOD.substring(Math.min(GOOD.length(), at + cut)));
    }

    private static void parse(String file, String text) {
        try {
            assertFalse(DeploymentSpec.parse(file, text).vms().isEmpty());
        } catch (SpecException e) {
            assertFalse(e.errors().isEmpty());
            assertTrue(e.errors().stream().allMatch(error -> error.toString().startsWith(file + ":")));
        }
    }

    private static List<String> errors(String file, String text) {
        return assertThrows(SpecException.class, () -> DeploymentSpec.parse(file, text)).errors().stream()
                .map(SpecError::toString)
                .toList();
    }

    private static void refused(String fields, String expected) {
        List<String> errors = errors("f.yaml", "name: d\nvms:\n  - name: a\n    " + fields + "\n");
        assertEquals(1, errors.size(), errors.toString());
        assertTrue(errors.get(0).contains(expected), errors.get(0));
    }
}
