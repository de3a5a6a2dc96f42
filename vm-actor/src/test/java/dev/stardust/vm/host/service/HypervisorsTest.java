package dev.stardust.vm.host.service;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.vm.machine.HypervisorChoice;
import dev.stardust.vm.machine.HypervisorHistory;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredFile;
import dev.stardust.vm.worker.qemu.QemuSupport;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HypervisorsTest {
    private static final StoredFile FILE = new StoredFile("aa", 1, "bb");

    /** The kinds of guest. */
    private enum Guest {
        TEST_GUEST,
        IMAGE,
        CD,
        LINUX_FILE,
        ABSENT_FILE,
        SNAPSHOT,
        BASE
    }

    /** Returns a host whose KVM is {@code none}, {@code small} (cannot run Linux) or {@code whole}. */
    private static Hypervisors host(String kvm, boolean qemu) {
        boolean usable = !kvm.equals("none");
        return new Hypervisors(
                new KvmSupport(usable, kvm.equals("whole"), usable ? "" : "no /dev/kvm"),
                new QemuSupport(qemu, Accelerator.TCG, qemu ? "/usr/bin/qemu" : "install qemu-system-x86"));
    }

    private static ResolvedSpec vm(Guest guest, Hypervisor wanted) {
        String kernel = guest == Guest.LINUX_FILE || guest == Guest.ABSENT_FILE ? "/absent/kernel" : null;
        BootSpec.Protocol protocol = guest == Guest.LINUX_FILE ? BootSpec.Protocol.LINUX : BootSpec.Protocol.AUTO;
        boolean base = guest == Guest.BASE || guest == Guest.SNAPSHOT;
        return ResolvedSpec.builder()
                .name("a")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(new Boot(kernel, null, "", protocol, null))
                .disks(List.of(new ResolvedSpec.Disk("cc", false, DiskLimit.NONE)))
                .networks(List.of())
                .extras(guest == Guest.CD ? MachineOptions.NONE.withCd("dd") : MachineOptions.NONE)
                .base(base ? "warm" : null)
                .memory(base ? "mm" : null)
                .state(base ? "ss" : null)
                .hypervisor(wanted)
                .linux(
                        guest == Guest.IMAGE || guest == Guest.SNAPSHOT
                                ? new ImageLinux(FILE, null, null, "/dev/vda", "ext4", "agent", "")
                                : null)
                .build();
    }

    @TempDir
    Path data;

    private HypervisorHistory startNode(Hypervisors found) {
        HypervisorHistory history = new HypervisorHistory(data, found.choice());
        history.load(Set.of("a"));
        return history;
    }

    private static Hypervisors afterTimeout() {
        return new Hypervisors(
                new KvmSupport(false, false, "the KVM probe timed out after 20 s", List.of(), true),
                host("none", true).qemu());
    }

    @Test
    void guestStaysOnKvmWhileItsNodeLacksKvm() {
        ResolvedSpec vm = vm(Guest.IMAGE, Hypervisor.AUTO);
        startNode(host("whole", true));
        for (int restart = 0; restart < 2; restart++) {
            HypervisorChoice choice = startNode(afterTimeout()).choice();
            assertEquals("kvm", choice.describe(vm));
            String why = choice.whyUnavailable(vm).orElseThrow();
            assertTrue(why.contains("started on KVM") && why.contains("less busy"), why);
        }
        assertEquals(Optional.empty(), startNode(host("whole", true)).choice().whyUnavailable(vm));
    }

    @Test
    void newGuestFallsBackWithAWarningAndStaysOnQemu() {
        ResolvedSpec vm = vm(Guest.IMAGE, Hypervisor.AUTO);
        startNode(host("whole", true));
        HypervisorHistory degraded = startNode(afterTimeout());
        degraded.starting(vm);
        assertEquals("qemu/tcg", degraded.choice().describe(vm));
        assertTrue(degraded.warning("a").contains("KVM probe timed out"), degraded.warning("a"));

        HypervisorHistory healthy =
                startNode(new Hypervisors(host("whole", true).kvm(), new QemuSupport(true, Accelerator.KVM, "qemu")));
        assertEquals("qemu/tcg", healthy.choice().describe(vm));
        assertEquals(Optional.empty(), healthy.choice().whyUnavailable(vm));
        healthy.starting(vm);
        assertEquals("kvm", healthy.choice().describe(vm));
        assertEquals("", healthy.warning("a"));
    }

    private static Hypervisors withHardwareKvm() {
        return new Hypervisors(host("whole", true).kvm(), new QemuSupport(true, Accelerator.KVM, "qemu"));
    }

    @Test
    void guestsKeepTheirHypervisorWhenTheVerdictChanges() {
        ResolvedSpec vm = vm(Guest.IMAGE, Hypervisor.AUTO);
        HypervisorHistory node = startNode(withHardwareKvm());
        node.starting(vm.named("early"));
        node.vmmProblem(Optional.of("it failed"));
        assertEquals("kvm", node.choice().describe(vm.named("early")));

        node = new HypervisorHistory(data, withHardwareKvm().choice());
        node.vmmProblem(Optional.of("it failed"));
        node.load(Set.of("a"));
        assertEquals("kvm", node.choice().describe(vm));
        assertEquals(Optional.empty(), node.choice().whyUnavailable(vm));

        node.starting(vm);
        node.vmmProblem(Optional.empty());
        assertEquals("qemu/kvm", node.choice().describe(vm));
        assertEquals("kvm", node.choice().describe(vm.named("late")));
        assertEquals("qemu/kvm", startNode(withHardwareKvm()).choice().describe(vm));
    }

    @ParameterizedTest
    @CsvSource({
        "IMAGE,      AUTO, true,  true,  qemu/kvm, false",
        // The spec names KVM only because the VM once resumed from a cached boot.
        "IMAGE,      KVM,  true,  true,  qemu/kvm, false",
        "IMAGE,      KVM,  false, false, kvm,      true",
        "IMAGE,      QEMU, false, false, qemu/kvm, false",
        "SNAPSHOT,   KVM,  true,  false, kvm,      true",
        "TEST_GUEST, AUTO, true,  false, kvm,      false",
    })
    void onlyLinuxBootsWithoutAChosenHypervisorFollowTheSelfTest(
            Guest guest, Hypervisor inSpec, boolean automatic, boolean waits, String runsOn, boolean warns) {
        HypervisorHistory node = startNode(withHardwareKvm());
        node.follow(CompletableFuture::new, name -> automatic);
        assertEquals(
                waits, !node.decided(vm(guest, inSpec)).toCompletableFuture().isDone());
        node.vmmProblem(Optional.of("it failed"));
        assertEquals(runsOn, node.choice().describe(node.starting(vm(guest, inSpec))));
        assertEquals(warns, node.warning("a").contains("it failed"));
    }

    @Test
    void readsTheHistoryOfVersion1() throws Exception {
        Files.copy(
                Path.of(getClass()
                        .getResource("/golden/hypervisors-v1/hypervisors.json")
                        .toURI()),
                data.resolve("hypervisors.json"));
        assertEquals("kvm", startNode(host("none", true)).choice().describe(vm(Guest.IMAGE, Hypervisor.AUTO)));
    }

    @ParameterizedTest
    @CsvSource({
        // An explicit choice is honored.
        "whole, true,  IMAGE,       KVM,  KVM",
        "whole, true,  IMAGE,       QEMU, QEMU",
        "small, true,  IMAGE,       KVM,  KVM",
        "small, true,  BASE,        QEMU, QEMU",
        // Linux runs on KVM if that KVM supports it, otherwise on QEMU.
        "whole, true,  IMAGE,       AUTO, KVM",
        "whole, true,  CD,          AUTO, KVM",
        "whole, true,  LINUX_FILE,  AUTO, KVM",
        "small, true,  IMAGE,       AUTO, QEMU",
        "small, true,  CD,          AUTO, QEMU",
        "small, true,  LINUX_FILE,  AUTO, QEMU",
        "none,  true,  IMAGE,       AUTO, QEMU",
        "none,  true,  ABSENT_FILE, AUTO, QEMU",
        // Without QEMU, any KVM is tried.
        "small, false, IMAGE,       AUTO, KVM",
        // Small kernels and the test guest stay on any KVM.
        "small, true,  TEST_GUEST,  AUTO, KVM",
        "small, true,  ABSENT_FILE, AUTO, KVM",
        "whole, true,  TEST_GUEST,  AUTO, KVM",
        "whole, true,  TEST_GUEST,  QEMU, QEMU",
        "none,  true,  TEST_GUEST,  AUTO, QEMU",
    })
    void choosesBestAvailableHypervisor(String kvm, boolean qemu, Guest guest, Hypervisor wanted, Hypervisor chosen) {
        assertEquals(chosen, host(kvm, qemu).choice().choose(vm(guest, wanted)));
    }

    @ParameterizedTest
    @CsvSource({
        "none,  true,  IMAGE,      KVM,  no /dev/kvm",
        "none,  false, IMAGE,      AUTO, QEMU is not usable either: install qemu-system-x86",
        "none,  false, TEST_GUEST, AUTO, no /dev/kvm",
        "whole, false, IMAGE,      QEMU, install qemu-system-x86",
    })
    void reportsWhyNoHypervisorFits(String kvm, boolean qemu, Guest guest, Hypervisor wanted, String reason) {
        var refusal = assertThrows(
                IllegalStateException.class, () -> host(kvm, qemu).choice().choose(vm(guest, wanted)));
        assertTrue(refusal.getMessage().contains(reason), refusal::getMessage);
        assertTrue(refusal.getMessage().contains("VM a"), refusal::getMessage);
    }

    @Test
    void doesNotProbeForbiddenHypervisor() {
        Hypervisors qemu = Hypervisors.find(
                Hypervisor.QEMU,
                () -> {
                    throw new AssertionError("KVM was looked at");
                },
                null);
        assertFalse(qemu.kvm().usable());
        assertEquals("the node was started with --hypervisor qemu", qemu.kvm().why());
        assertEquals(Accelerator.TCG, qemu.qemu().accelerator());
        Hypervisors kvm = Hypervisors.find(Hypervisor.KVM, () -> new KvmSupport(true, true, ""), null);
        assertEquals(List.of(Hypervisor.KVM), kvm.usable());
        assertEquals("the node was started with --hypervisor kvm", kvm.qemu().why());
    }

    @Test
    void listsUsableHypervisors() {
        assertEquals(
                List.of(Hypervisor.KVM, Hypervisor.QEMU), host("small", true).usable());
        assertEquals(List.of(Hypervisor.QEMU), host("none", true).usable());
        assertEquals(List.of(Hypervisor.KVM), host("whole", false).usable());
        assertEquals(List.of(), host("none", false).usable());
    }
}
