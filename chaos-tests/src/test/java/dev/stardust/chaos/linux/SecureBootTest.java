package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.tools.build.CloudKernel;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Secure Boot from the CLI to a Linux guest. It has its own node, because it changes the cluster's kernels and trust. */
@Tag("linux-portable")
@Timeout(400)
class SecureBootTest {
    private static final String DEBIAN_CA = "/usr/share/shim/debian-uefi-ca.der";
    private static final int USAGE = 2;
    private static final int NOT_FOUND = 3;
    private static final int REFUSED = 6;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static LocalCluster nodes;
    private static Operator operator;

    @BeforeAll
    static void setUpCluster() throws Exception {
        nodes = new LocalCluster(directory);
        operator = new Operator(
                nodes, nodes.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), PortableNodes::emulating));
        nodes.form(PortableNodes.LIMIT_MS);
        SmallKernel.buildBusybox(Cli.of(nodes, operator.at()));
        // The other kernels have fewer modules, so their initrd needs an approval.
        String script =
                """
                cd "$1"
                mkdir tree
                dpkg-deb --fsys-tarfile "$2" | tar -x -C tree --wildcards '*/vmlinuz-*' '*/modules.*' \\
                  '*/virtio*.ko' '*failover.ko' '*/nvdimm/*.ko' '*/dax/*.ko'
                cp tree/boot/vmlinuz-* unsigned
                sbattach --remove unsigned
                openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ops -keyout db.key -out db.crt
                sbsign --key db.key --cert db.crt --output own unsigned
                """;
        External.run(
                120,
                List.of(
                        "sh",
                        "-ec",
                        script,
                        "sh",
                        directory.toString(),
                        CloudKernel.newest().download().toString()));
        for (String kernel : List.of("unsigned", "own")) {
            operator.out("kernel import --name " + kernel + " --modules " + directory.resolve("tree") + " "
                    + directory.resolve(kernel));
        }
        operator.type("secure-boot sign --key " + directory.resolve("db.key")).refused(REFUSED, "secure-boot trust");
        operator.out("secure-boot trust " + directory.resolve("db.crt") + " " + DEBIAN_CA);
        operator.out("secure-boot sign --key " + directory.resolve("db.key"));
    }

    @AfterEach
    void removeVms() throws Exception {
        for (JsonNode vm : operator.get("/vms")) {
            operator.out("rm --force " + vm.path("name").asText());
        }
    }

    @AfterAll
    static void stopNode() {
        if (nodes != null) {
            nodes.close();
        }
    }

    private static void deploy(String vm, String fields) throws Exception {
        operator.with(
                        "deploy",
                        "name: " + vm + "\nvms:\n  - {name: " + vm + ", image: busybox, memory: 192MiB, hypervisor: "
                                + PortableNodes.HYPERVISOR
                                + ", command: [sleep, '10000'], persistentMemory: 16MiB"
                                + (fields.contains("secureBoot") ? "" : ", secureBoot: true") + fields
                                + "}\n")
                .ok();
    }

    private static void startWithSecret(String vm) throws Exception {
        deploy(vm, "");
        shell(vm, "echo secret > /run/persistent/data; echo disk > /file");
    }

    private static String shell(String vm, String script) throws Exception {
        operator.await("/vms/" + vm, "ready", "true");
        return operator.shell(vm, script);
    }

    private static void assertRestored(String vm) throws Exception {
        assertEquals("secret\ndisk\n", shell(vm, "cat /run/persistent/data /file; true"), () -> operator.get(
                        "/vms/" + vm + "/memory")
                .toString());
    }

    private static void assertWithheld(String vm, String reason) throws Exception {
        String data = shell(vm, "cat /run/persistent/data; echo temporary > /run/persistent/data");
        String shown = operator.out("memory show " + vm);
        assertFalse(data.contains("secret"), shown);
        assertTrue(shown.contains("withheld") && shown.contains(reason), shown);
    }

    @Test
    void onlyTrustedKernelsGetTheRegions() throws Exception {
        startWithSecret("cache");
        operator.out("kernel set cache unsigned");
        assertWithheld("cache", "not signed");
        operator.out("kernel set cache own");
        assertRestored("cache");

        String boot = shell("cache", "cat /proc/sys/kernel/random/boot_id");
        deploy("cache", "");
        assertEquals(boot, shell("cache", "cat /proc/sys/kernel/random/boot_id"));
        assertTrue(operator.out("inspect cache").contains("own (Linux"));
        operator.type("kernel set cache missing").refused(NOT_FOUND, "debian-cloud");
    }

    @Test
    void mistakesAreExplained() throws Exception {
        operator.type("secure-boot trust " + directory.resolve("db.key")).refused(USAGE, "not its key");
        operator.type("secure-boot trust " + directory.resolve("own")).refused(USAGE, "too large");
        operator.type("secure-boot sign --key " + DEBIAN_CA).refused(USAGE, "private key");
        operator.type("secure-boot untrust missing").refused(NOT_FOUND, "secure-boot ls");
        operator.type("secure-boot approve missing").refused(NOT_FOUND, "stardust ps");
    }

    @Test
    @Tag("soak")
    void changedCommandLineNeedsAnApproval() throws Exception {
        startWithSecret("changed");
        deploy("changed", ", args: nokaslr");
        assertWithheld("changed", "approve");
        operator.out("kernel set changed own");
        assertWithheld("changed", "approve");
        operator.out("secure-boot approve changed");
        deploy("changed", ", args: nokaslr, env: {A: b}");
        assertRestored("changed");
        assertTrue(operator.out("inspect changed").contains("own (Linux"));
    }

    @Test
    @Tag("soak")
    void removedCertificateTakesEffectAtTheNextBootAndRestore() throws Exception {
        startWithSecret("revoked");
        operator.out("snapshot create revoked --name trusted");
        operator.out("secure-boot untrust " + Sha256.of(Path.of(DEBIAN_CA)).substring(0, 12));
        try {
            operator.out("restart revoked");
            assertWithheld("revoked", "Debian Secure Boot Signer");
            operator.out("snapshot restore revoked trusted");
            assertWithheld("revoked", "Debian Secure Boot Signer");
        } finally {
            operator.out("secure-boot trust " + DEBIAN_CA);
        }
        operator.out("restart revoked");
        assertEquals("secret\n", shell("revoked", "cat /run/persistent/data"));
    }

    @Test
    @Tag("soak")
    void copiesOfARunningUnapprovedVmDoNotGetTheRegions() throws Exception {
        startWithSecret("live");
        deploy("live", ", args: nokaslr");
        assertWithheld("live", "approve");
        assertCloneAndRestoreAreWithheld("live");
    }

    private static void assertCloneAndRestoreAreWithheld(String vm) throws Exception {
        operator.out("snapshot create " + vm + " --name of-" + vm);
        operator.out("clone of-" + vm + " --name copy");
        assertWithheld("copy", "approve");
        operator.out("rm --force copy");
        operator.out("snapshot restore " + vm + " of-" + vm);
        assertWithheld(vm, "approve");
    }

    @Test
    @Tag("soak")
    void copiesOfAStoppedUnapprovedVmDoNotGetTheRegions() throws Exception {
        startWithSecret("origin");
        deploy("origin", ", args: nokaslr");
        assertWithheld("origin", "approve");
        operator.out("stop origin");
        assertCloneAndRestoreAreWithheld("origin");
        operator.out("secure-boot approve origin");
        operator.out("restart origin");
        assertRestored("origin");
    }

    @Test
    @Tag("soak")
    void turningSecureBootOffNeedsAnApproval() throws Exception {
        startWithSecret("off");
        deploy("off", ", secureBoot: false");
        assertWithheld("off", "turned off");
        operator.out("secure-boot approve off");
        operator.out("restart off");
        assertRestored("off");
    }

    @Test
    @Tag("soak")
    void resetDoesNotApproveACommandLineForOldCheckpoints() throws Exception {
        startWithSecret("cleared");
        deploy("cleared", ", args: nokaslr");
        assertWithheld("cleared", "approve");
        operator.out("reset cleared");
        operator.await("/vms/cleared", "ready", "true");
        operator.type("memory rollback cleared withheld-1").refused(REFUSED, "approve");
        assertWithheld("cleared", "approve");
    }

    @Test
    @Tag("soak")
    void snapshotDoesNotCarryTemporaryRegionsIntoAVerifiedBoot() throws Exception {
        startWithSecret("mixed");
        operator.out("kernel set mixed unsigned");
        assertWithheld("mixed", "not signed");
        shell("mixed", "sync");
        operator.out("snapshot create mixed --name unverified");
        operator.out("snapshot restore mixed unverified");
        assertWithheld("mixed", "not signed");
        operator.out("kernel set mixed own");
        assertWithheld("mixed", "approve");
        operator.out("secure-boot approve mixed");
        operator.out("memory rollback mixed withheld-1");
        assertRestored("mixed");
    }

    @Test
    @Tag("soak")
    void alteredKernelInTheHostsCacheDoesNotBoot() throws Exception {
        startWithSecret("cached");
        External.run(
                60,
                List.of(
                        "find",
                        directory.toString(),
                        "-path",
                        "*/boot/kernel-*",
                        "-exec",
                        "env",
                        "LC_ALL=C",
                        "sed",
                        "-i",
                        "s/debian-kernel@/edited-kernel@/g",
                        "{}",
                        "+"));
        operator.out("restart cached");
        assertRestored("cached");
        String version = shell("cached", "cat /proc/version");
        assertTrue(version.contains("debian-kernel@"), version);
    }

    @Test
    @Tag("soak")
    void cloneWithoutPersistentMemoryKeepsItsDiskAndItsNewKernel() throws Exception {
        operator.out("run -d --name model --hypervisor " + PortableNodes.HYPERVISOR + " busybox sleep 10000");
        shell("model", "echo model > /file; sync");
        operator.out("clone model --name plain");
        operator.out("rm --force model");
        shell("plain", "echo plain >> /file");
        operator.out("kernel set plain unsigned");
        assertEquals("model\nplain\n", shell("plain", "cat /file"));
        operator.out("reset plain");
        assertEquals("model\n", shell("plain", "cat /file"));
        assertTrue(operator.out("inspect plain").contains("unsigned (Linux"));
        operator.type("secure-boot approve plain").refused(REFUSED, "--secure-boot");
    }
}
