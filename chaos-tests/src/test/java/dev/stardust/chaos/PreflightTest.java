package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the launcher's host checks by running {@code scripts/preflight.sh} on its own. */
class PreflightTest {
    private static final int REFUSED = 6;
    private static final int TIMEOUT_S = 60;

    @TempDir
    Path directory;

    private record Answer(int code, String said) {}

    /** Runs a function of the script on a machine without KVM. */
    private Answer without(String device, String commands) throws IOException, InterruptedException {
        Path said = directory.resolve("said");
        ProcessBuilder bash = new ProcessBuilder(
                        "bash",
                        "-euc",
                        "root=$1; source \"$1/scripts/preflight.sh\"; load_kvm() { :; }; " + commands
                                + "; echo went on",
                        "bash",
                        Installation.home().toString())
                .redirectErrorStream(true)
                .redirectOutput(said.toFile());
        bash.environment().put("STARDUST_KVM_DEVICE", device);
        bash.environment().put("STARDUST_NEED_MEMORY_MIB", "1");
        bash.environment().put("STARDUST_NEED_DISK_MIB", "1");
        bash.environment().remove("STARDUST_HYPERVISOR");
        Process process = bash.start();
        assertTrue(process.waitFor(TIMEOUT_S, TimeUnit.SECONDS));
        return new Answer(process.exitValue(), Files.readString(said, StandardCharsets.UTF_8));
    }

    @Test
    void missingKvmIsReportedInOneLineAndIsNotFatal() throws IOException, InterruptedException {
        for (String purpose : new String[] {"node", "demo", "test", "build"}) {
            String command = purpose.equals("node") ? "preflight_node" : "preflight " + purpose;
            Answer answer = without("/dev/absent", "preflight_tools() { :; }; " + command);
            assertEquals(
                    "stardust: /dev/absent is missing: this machine has no KVM, or its module is not loaded;"
                            + " guests run on QEMU, which is slower\nwent on\n",
                    answer.said());
            assertEquals(0, answer.code());
        }
    }

    @Test
    void missingKvmIsFatalForHypervisorKvmAndIgnoredForQemu() throws IOException, InterruptedException {
        Answer refused = without("/dev/absent", "STARDUST_HYPERVISOR=kvm; preflight_tools() { :; }; preflight test");
        assertEquals(REFUSED, refused.code());
        assertTrue(refused.said().contains("/dev/absent is missing"), refused::said);
        assertTrue(refused.said().contains("--hypervisor auto"), refused::said);
        assertFalse(refused.said().contains("went on"), refused::said);
        String nobodyLooks = "kvm_missing() { echo looked; }; load_kvm() { echo loaded; }; ";
        Answer qemu = without(
                "/dev/absent", "STARDUST_HYPERVISOR=qemu; preflight_tools() { :; }; " + nobodyLooks + "preflight test");
        assertEquals(new Answer(0, "went on\n"), qemu);
    }

    @Test
    void defaultHypervisorDoesNotOverrideTheNodesSettings() throws IOException, InterruptedException {
        assertEquals(
                new Answer(0, "auto\nwent on\n"),
                without("/dev/absent", "echo $STARDUST_HYPERVISOR; env | grep STARDUST_HYPERVISOR || true"));
    }

    @Test
    void unsupportedArchitectureOrToolsAreReportedBeforeTheBuild() throws IOException, InterruptedException {
        Answer machine = without("/dev/absent", "uname() { echo aarch64; }; preflight_build");
        assertEquals(REFUSED, machine.code());
        assertTrue(machine.said().contains("this machine is aarch64"), machine::said);
        for (String old : new String[] {"3.5.4", "3.6.2", "4.0.0"}) {
            Answer maven = without("/dev/absent", "mvn() { echo 'Apache Maven " + old + " (abc)'; }; preflight_build");
            assertEquals(REFUSED, maven.code());
            assertTrue(
                    maven.said().contains("Maven " + old + " is not supported: version 3.6.3 to 3.9 is required"),
                    maven::said);
        }
        Answer fit = without("/dev/absent", "mvn() { echo 'Apache Maven 3.6.3'; }; preflight_build");
        assertEquals(new Answer(0, "went on\n"), fit);
        for (String version : new String[] {"11.0.2", "26"}) {
            Answer jdk = without(
                    "/dev/absent", "unset JAVA_HOME; javac() { echo 'javac " + version + "'; }; preflight_build");
            assertEquals(REFUSED, jdk.code());
            assertTrue(jdk.said().contains("is not supported: version 17 to 25 is required"), jdk::said);
        }
    }

    @Test
    void unknownHypervisorIsRefusedAtOnce() throws IOException, InterruptedException {
        String launcher = Installation.home().resolve("stardust").toString();
        for (String command : new String[] {"demo", "test", "soak", "bench"}) {
            Answer answer = without("/dev/absent", launcher + " " + command + " --hypervisor xen");
            assertEquals(2, answer.code());
            assertEquals("stardust: --hypervisor must be auto, kvm or qemu, not 'xen'\n", answer.said());
        }
    }

    @Test
    void missingPackagesIncludeThoseForLinuxVms() throws IOException, InterruptedException {
        Path empty = Files.createDirectory(directory.resolve("bin"));
        String hidden = "command() { return 1; }; id() { echo 1000; }; PATH=" + empty + " missing_packages %s >>"
                + directory.resolve("packages") + "; PATH=$PATH:/usr/bin";
        for (String purpose : new String[] {"node", "demo", "test", "linux", "lab"}) {
            Files.deleteIfExists(directory.resolve("packages"));
            without(
                    "/dev/absent",
                    "sort() { while read -r line; do echo \"$line\"; done; }; " + hidden.formatted(purpose));
            var packages = Files.readAllLines(directory.resolve("packages"));
            for (String wanted :
                    new String[] {"qemu-system-x86", "util-linux", "busybox-static", "mmdebstrap", "fakeroot", "uidmap"
                    }) {
                assertTrue(packages.contains(wanted), () -> purpose + " lacks " + wanted + ": " + packages);
            }
        }
    }

    @Test
    void nodeStartsWithMissingProgramsAndNamesThem() throws IOException, InterruptedException {
        String noRights = "missing_packages() { echo qemu-system-x86; }; id() { echo 1000; }; ";
        Answer node = without("/dev/absent", noRights + "preflight_tools node");
        assertEquals(0, node.code());
        assertTrue(node.said().contains("qemu-system-x86"), node::said);
        assertTrue(node.said().contains("fix it with: "), node::said);
        assertEquals(
                REFUSED,
                without("/dev/absent", noRights + "preflight_tools demo").code());
    }

    @Test
    void failedInstallationShowsTheFirstErrorOfDpkg() throws IOException, InterruptedException {
        Answer answer = without(
                "/dev/absent",
                """
                missing_packages() { echo npm; }; id() { echo 0; }
                apt-get() {
                  printf '%s\\n' 'mv: cannot move /etc/localtime' 'dpkg: error processing package tzdata'
                  for n in {1..9}; do echo "dpkg: error processing package dependent-$n"; done
                  return 100
                }
                trap 'rm /tmp/stardust-apt.$$.log' EXIT
                preflight_tools build""");
        assertEquals(REFUSED, answer.code());
        assertTrue(answer.said().contains("mv: cannot move /etc/localtime"), answer::said);
        assertTrue(answer.said().contains("apt-get could not install npm"), answer::said);
    }

    @Test
    void nonAsciiFileNamesWorkInAnyLocale() throws IOException, InterruptedException {
        Path disk = Files.write(directory.resolve("gr\u00fc\u00dfe \u4f60\u597d.raw"), new byte[4096]);
        Path said = directory.resolve("said");
        ProcessBuilder command = new ProcessBuilder(
                        Installation.home().resolve("stardust").toString(),
                        "image",
                        "import",
                        "--store",
                        directory.resolve("store").toString(),
                        "--name",
                        "hello",
                        disk.toString())
                .redirectErrorStream(true)
                .redirectOutput(said.toFile());
        command.environment().put("LC_ALL", "C");
        Process process = command.start();
        assertTrue(process.waitFor(TIMEOUT_S, TimeUnit.SECONDS));
        assertEquals(0, process.exitValue(), Files.readString(said));
    }

    @Test
    void librariesAreNotUnpackedOnNoexecMounts() throws IOException, InterruptedException {
        Path mounts = Files.writeString(
                directory.resolve("mounts"),
                "/dev/vda / ext4 rw 0 0\ntmpfs /tmp tmpfs rw,noexec 0 0\ntmpfs /tmp/ok tmpfs rw 0 0\n");
        String choose = "source \"$1/scripts/build.sh\"; HOME=" + directory.resolve("home")
                + "; unset XDG_CACHE_HOME; %s temp_folder " + mounts + "; echo $temp";
        // The test's directory may be under /tmp, which this mount table marks noexec.
        String home = directory.startsWith("/tmp")
                ? "/var/tmp"
                : directory.resolve("home/.cache/stardust").toString();
        assertEquals(new Answer(0, home + "\nwent on\n"), without("/dev/absent", choose.formatted("TMPDIR=/tmp/x")));
        assertEquals(new Answer(0, "/var/tmp\nwent on\n"), without("/dev/absent", choose.formatted("TMPDIR=/var/tmp")));
        Files.writeString(mounts, "/dev/vda / ext4 rw,noexec 0 0\n");
        Answer refused = without("/dev/absent", choose.formatted("TMPDIR=/tmp"));
        assertEquals(REFUSED, refused.code());
        assertTrue(refused.said().contains("Set TMPDIR to a directory that is not"), refused::said);
    }

    @Test
    void everyNeedHasPackagesAndServersAreInstalledOnlyOnRequest() throws IOException, InterruptedException {
        for (Need need : Need.values()) {
            Answer answer = without(
                    "/dev/absent",
                    "want() { echo \"wants $*\"; }; apt-cache() { :; }; packages_for "
                            + need.name().toLowerCase(Locale.ROOT));
            assertTrue(answer.code() == 0 && answer.said().startsWith("wants "), answer::said);
            assertEquals(
                    need == Need.REGISTRY || need == Need.NGINX, answer.said().contains("nginx"), answer::said);
            assertEquals(need == Need.MEMCACHED, answer.said().contains("memcached"), answer::said);
        }
    }

    @Test
    void packagesAreChosenAfterAptHasItsLists() throws IOException, InterruptedException {
        Answer answer = without(
                "/dev/absent",
                """
                missing_packages() { jdk_package; }; id() { echo 0; }
                apt-get() { lists=Package:; }; apt-cache() { echo "${lists:-}"; }
                preflight_tools build""");
        assertEquals(new Answer(0, "stardust: installing openjdk-17-jdk-headless\nwent on\n"), answer);
    }
}
