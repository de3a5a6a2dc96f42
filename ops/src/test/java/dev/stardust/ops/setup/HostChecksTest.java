package dev.stardust.ops.setup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.cluster.security.Authority;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.setup.local.FreePorts;
import dev.stardust.vm.host.service.Hypervisors;
import dev.stardust.vm.machine.selftest.SelfTestResult;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.worker.qemu.QemuSupport;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.DatagramChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Plants a fault for each host check of {@code stardust doctor}. */
class HostChecksTest {
    private static final KvmSupport KVM = new KvmSupport(true, true, "");
    private static final QemuSupport QEMU = new QemuSupport(true, Accelerator.TCG, "qemu");
    private static final QemuSupport NO_QEMU = new QemuSupport(false, Accelerator.TCG, "not installed");
    private static final Map<String, String> ON_NETWORK = Map.of("bind", "192.0.2.1");

    @TempDir
    Path data;

    /** The output of each program that works. */
    private final Map<String, String> programs = new HashMap<>();

    private NodeConfig config(Map<String, String> options) throws IOException {
        return NodeConfig.parse(options, Map.of("STARDUST_DATA", data.toString()));
    }

    private HostChecks checks(Map<String, String> options) throws IOException {
        return new HostChecks(config(options).settings(), command -> Optional.ofNullable(programs.get(command.get(0))));
    }

    private static void expect(String status, String fix, Finding finding) {
        assertEquals(status, finding.status(), finding::toString);
        assertTrue(finding.fix().contains(fix), finding::toString);
    }

    private static void paste(Finding finding) throws IOException {
        assertEquals("error", finding.status(), finding::toString);
        Tool.run("dash", "to apply the fix", List.of("sh", "-c", finding.fix().replace("sudo ", "")));
    }

    @Test
    void kvmThatIsMissingSlowOrUnfitForLinuxGetsItsOwnFix() throws IOException {
        HostChecks checks = checks(Map.of());
        Path device = data.resolve("kvm");
        expect("warning", "modprobe", checks.kvm(new Hypervisors(KvmSupport.none("none"), QEMU), device));
        Files.createFile(device);
        KvmSupport unfit = new KvmSupport(true, false, "cannot run Linux");
        expect("warning", "--hypervisor qemu", checks.kvm(new Hypervisors(unfit, QEMU), device));
        expect("error", "--hypervisor qemu", checks.kvm(new Hypervisors(unfit, NO_QEMU), device));
        expect(
                "warning",
                "stardust down",
                checks.kvm(
                        new Hypervisors(
                                new KvmSupport(false, false, "the probe timed out after 20 s", List.of(), true), QEMU),
                        device));
        expect("ok", "", checks.kvm(new Hypervisors(KVM, QEMU), device));
        expect("ok", "", checks(Map.of("hypervisor", "qemu")).kvm(new Hypervisors(unfit, QEMU), device));
    }

    @Test
    void aFailedSelfTestIsAnErrorOnlyWithoutQemu() throws IOException {
        SelfTestResult failed = new SelfTestResult(SelfTestResult.State.FAILED, "why", "");
        expect("warning", "--report", checks(Map.of()).selfTest(failed, QEMU));
        expect("error", "qemu-system-x86", checks(Map.of()).selfTest(failed, NO_QEMU));
    }

    @Test
    void qemuMustBeInstalledAndRun() throws IOException {
        HostChecks checks = checks(Map.of());
        expect("error", "qemu-system-x86", checks.qemu(new Hypervisors(KvmSupport.none("none"), NO_QEMU)));
        expect("warning", "qemu-system-x86", checks.qemu(new Hypervisors(KVM, QEMU)));
        programs.put("qemu", "QEMU emulator version 7.2");
        expect("ok", "", checks.qemu(new Hypervisors(KVM, QEMU)));
    }

    @Test
    void busyPortAndForeignAddressAreErrors() throws IOException {
        int base = FreePorts.findBase(1);
        HostChecks checks = checks(Map.of("port-base", Integer.toString(base)));
        try (DatagramChannel other = DatagramChannel.open()) {
            other.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), base + 3));
            expect("error", "--port-base", checks.ports());
        }
        expect("ok", "", checks.ports());
        expect("error", "--bind auto", checks(ON_NETWORK).ports());
    }

    @Test
    void firewallFixOpensOnlyTheDroppedPort() throws IOException {
        HostChecks checks = checks(ON_NETWORK);
        expect("warning", "nft", checks.firewall(false).get(0));
        String rules = "*filter\n:INPUT DROP [0:0]\n-A INPUT -p tcp -m tcp --dport 7700:7702 -j ACCEPT\n";
        programs.put("iptables-save", rules + "COMMIT\n");
        assertEquals(
                "sudo iptables -I INPUT -p udp --dport 7703 -j ACCEPT",
                checks.firewall(false).get(0).fix());
        programs.put("iptables-save", rules + "-A INPUT -p udp -m udp --dport 7703 -j ACCEPT\nCOMMIT\n");
        expect("ok", "", checks.firewall(false).get(0));
        expect("warning", "--dports 53,67", checks.firewall(true).get(0));
    }

    @Test
    void unsynchronizedClockIsAWarning() throws IOException {
        programs.put("timedatectl", "no");
        expect("warning", "set-ntp", checks(Map.of()).clock().orElseThrow());
        programs.put("timedatectl", "yes");
        expect("ok", "", checks(Map.of()).clock().orElseThrow());
    }

    @Test
    void pastedFixHidesAnExposedToken() throws IOException {
        Path token = Files.createFile(data.resolve("ann's token"));
        Files.setPosixFilePermissions(token, PosixFilePermissions.fromString("rw-r--r--"));
        DataChecks checks = new DataChecks(config(Map.of("token-file", token.toString())));
        paste(checks.permissions(data).get(0));
        expect("ok", "", checks.permissions(data).get(0));
        expect("error", "mount", checks.permissions(data.resolve("shm")).get(0));
        expect(
                "error",
                "STARDUST_DATA",
                new DataChecks(config(Map.of("data", token + "/data")))
                        .permissions(data)
                        .get(0));
    }

    @Test
    void pastedFixClosesTheDataDirectoryOfAnOlderNode() throws IOException {
        Files.createFile(data.resolve("id.json"));
        Files.setPosixFilePermissions(data, PosixFilePermissions.fromString("rwxr-xr-x"));
        DataChecks checks = new DataChecks(config(Map.of()));
        paste(checks.permissions(data).get(0));
        expect("ok", "", checks.permissions(data).get(0));
    }

    @Test
    void lowDiskSpaceWarnsBeforeTheDiskIsFull() throws IOException {
        DataChecks checks = new DataChecks(config(Map.of()));
        expect("ok", "", checks.disk(5000));
        expect("warning", "prune", checks.disk(1000));
        expect("error", "prune", checks.disk(100));
    }

    @Test
    void foreignDamagedAndInvalidCertificatesAreErrors() throws IOException {
        Instant now = Instant.now();
        Files.writeString(
                data.resolve("authority.key"), Authority.make("ours", now).secretText());
        Files.writeString(
                data.resolve("authority.pem"), Authority.make("other", now).publicText());
        DataChecks checks = new DataChecks(config(Map.of()));
        paste(checks.certificates(now));
        expect("ok", "", checks.certificates(now));
        assertFalse(Files.readString(data.resolve("authority.pem")).contains("PRIVATE"));
        expect("error", "set-ntp", checks.certificates(now.minus(Duration.ofDays(2))));
        expect("error", "set-ntp", checks.certificates(now.plus(Duration.ofDays(20_000))));
        Files.writeString(data.resolve("authority.key"), "damaged");
        expect("error", "scp", checks.certificates(now));
    }

    @Test
    void kernelWithoutConnectionLimitsGetsAWarning() throws IOException {
        expect(
                "warning",
                "modprobe -a nft_connlimit",
                checks(Map.of()).connectionLimits().orElseThrow());
        programs.put("nft", "");
        assertEquals(Optional.empty(), checks(Map.of()).connectionLimits());
    }
}
