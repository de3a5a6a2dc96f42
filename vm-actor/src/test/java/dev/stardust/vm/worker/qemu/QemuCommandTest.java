package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.hypervisor.ratelimit.Rate;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.device.QemuPart;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.spec.network.PortForward;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class QemuCommandTest {
    private static final Path DIRECTORY = Path.of("/data/vms/a");
    private static final MachineSpec PLAIN = MachineSpec.of("a", 64, DIRECTORY.resolve("serial.log"));

    private static QemuSpec spec(MachineSpec machine) {
        return new QemuSpec(machine, DIRECTORY, List.of(), null, null);
    }

    private static final BlockBackend NO_DISK = (BlockBackend) Proxy.newProxyInstance(
            BlockBackend.class.getClassLoader(),
            new Class<?>[] {BlockBackend.class},
            (disk, method, arguments) -> null);

    private static List<String> words(QemuSpec spec) {
        return QemuCommand.of(spec, Accelerator.TCG, MachineTypes.PREFERRED, "/proc/1/fd/7", false);
    }

    /** All values of an option, in order. */
    private static List<String> of(List<String> words, String option) {
        List<String> values = new ArrayList<>();
        for (int i = 0; i < words.size() - 1; i++) {
            if (words.get(i).equals(option)) {
                values.add(words.get(i + 1));
            }
        }
        return values;
    }

    private static boolean any(List<String> words, String option, String start) {
        return of(words, option).stream().anyMatch(value -> value.startsWith(start));
    }

    @Test
    void machineTypeIsPinnedAndQemuStartsPausedInASandbox() {
        List<String> words = words(spec(PLAIN));
        assertEquals(List.of("pc-q35-7.2,memory-backend=ram,vmport=off,smm=off"), of(words, "-machine"));
        assertEquals(
                List.of("on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny"),
                of(words, "-sandbox"));
        assertTrue(words.containsAll(List.of("-S", "-no-reboot", "-nodefaults", "-no-user-config")), words::toString);
        assertEquals(List.of("tcg,thread=multi,tb-size=32"), of(words, "-accel"));
        assertEquals(List.of("64M"), of(words, "-m"));
        assertFalse(words.contains("-incoming"), words::toString);
    }

    @Test
    void ramIsBackedByASharedFileOrABase() {
        assertEquals(
                List.of("memory-backend-file,id=ram,size=64M,mem-path=/proc/1/fd/7,share=on"),
                of(words(spec(PLAIN)), "-object"));
        List<String> clone = QemuCommand.of(spec(PLAIN), Accelerator.TCG, MachineTypes.PREFERRED, "/bases/x.mem", true);
        assertEquals(
                List.of("memory-backend-file,id=ram,size=64M,mem-path=/bases/x.mem,share=on"), of(clone, "-object"));
        assertEquals(List.of("defer"), of(clone, "-incoming"));
    }

    /** The expected values come from QEMU's {@code info mtree}. */
    @ParameterizedTest
    @CsvSource({"2815, 2815, 0", "2816, 2048, 768", "8192, 2048, 6144"})
    void memoryLayoutMatchesQemus(int mib, long lowMib, long highMib) {
        MachineSpec machine = MachineSpec.of("a", mib, DIRECTORY.resolve("log"));
        assertEquals(new MemoryLayout(lowMib << 20, highMib << 20), QemuCommand.memoryLayout(machine));
    }

    @Test
    void escapesCommasAndRejectsLineBreaksInPaths() {
        List<String> words =
                QemuCommand.of(spec(PLAIN), Accelerator.TCG, MachineTypes.PREFERRED, "/a,share=off", false);
        assertEquals(
                List.of("memory-backend-file,id=ram,size=64M,mem-path=/a,,share=off,share=on"), of(words, "-object"));
        assertThrows(
                MachineException.class,
                () -> QemuCommand.of(spec(PLAIN), Accelerator.TCG, MachineTypes.PREFERRED, "/a\nb", false));
    }

    @Test
    void cpuModelDependsOnTemplateAndAccelerator() {
        assertEquals(List.of("Nehalem-v1"), of(words(spec(PLAIN)), "-cpu"));
        assertEquals(
                List.of("host,migratable=on"),
                of(QemuCommand.of(spec(PLAIN), Accelerator.KVM, MachineTypes.PREFERRED, "/m", false), "-cpu"));
        QemuSpec second = spec(PLAIN.withCpus(4, CpuTemplate.X86_64_V2));
        assertEquals(
                List.of("Nehalem-v1"),
                of(QemuCommand.of(second, Accelerator.KVM, MachineTypes.PREFERRED, "/m", false), "-cpu"));
        List<String> third = words(spec(PLAIN.withCpus(4, CpuTemplate.X86_64_V3)));
        assertTrue(any(third, "-cpu", "Haswell-noTSX,"), third::toString);
        assertEquals(List.of("4"), of(third, "-smp"));
    }

    @Test
    void kernelCommandLineIsPassedUnchanged() {
        BootSpec boot = new BootSpec(Path.of("/k"), Path.of("/i"), "console=ttyS0 a=b,c", BootSpec.Protocol.AUTO);
        List<String> words = words(spec(PLAIN.withBoot(boot)));
        assertEquals(List.of("/k"), of(words, "-kernel"));
        assertEquals(List.of("/i"), of(words, "-initrd"));
        assertEquals(List.of("console=ttyS0 a=b,c"), of(words, "-append"));
    }

    @Test
    void disksAreExportsOfOneServerWithOptionalRateLimits() {
        MachineSpec machine = PLAIN.withDisks(List.of(
                new MachineSpec.Disk("disk-0", false, RateLimit.NONE),
                new MachineSpec.Disk(
                        "disk-1", true, new RateLimit(new Rate(100 << 20, 100 << 20, 0), new Rate(2000, 2000, 0)))));
        List<String> words = words(spec(machine));
        assertEquals(
                List.of(
                        "driver=nbd,node-name=disk-0,server.type=unix,server.path=nbd.sock,export=disk-0,"
                                + "read-only=off,discard=unmap",
                        "driver=nbd,node-name=disk-1,server.type=unix,server.path=nbd.sock,export=disk-1,"
                                + "read-only=on,discard=unmap",
                        "driver=throttle,node-name=disk-1-limited,throttle-group=limit-disk-1,file=disk-1"),
                of(words, "-blockdev"));
        assertTrue(
                of(words, "-object").contains("throttle-group,id=limit-disk-1,x-bps-total=104857600,x-iops-total=2000"),
                words::toString);
        assertTrue(any(words, "-device", "virtio-blk-pci,drive=disk-0,serial=disk-0"), words::toString);
        assertTrue(any(words, "-device", "virtio-blk-pci,drive=disk-1-limited,serial=disk-1"), words::toString);
    }

    @Test
    void networkIsTapOrUserModeWithoutInitialPorts() {
        QemuSpec spec = new QemuSpec(
                PLAIN,
                DIRECTORY,
                List.of(
                        new Nic("sd1t0", null, "02:53:44:00:00:02", 1500, 0).ofQemu(0),
                        Nic.madeUp(1, "02:53:44:00:00:03", 1400, List.of(new PortForward(8080, 80)))
                                .ofQemu(1)),
                null,
                null);
        List<String> words = words(spec);
        assertEquals(
                List.of("tap,id=net-0,ifname=sd1t0,script=no,downscript=no", "user,id=net-1,ipv6=off"),
                of(words, "-netdev"));
        assertTrue(
                of(words, "-device")
                        .containsAll(List.of(
                                "virtio-net-pci,netdev=net-0,mac=02:53:44:00:00:02,host_mtu=1500",
                                "virtio-net-pci,netdev=net-1,mac=02:53:44:00:00:03,host_mtu=1400")),
                words::toString);
        assertFalse(words.toString().contains("8080"), words::toString);
    }

    @Test
    void portsDefaultToLoopback() {
        List<PortForward> ports = List.of(new PortForward(8080, 80), new PortForward(53, 5353, "0.0.0.0", "udp"));
        assertEquals(
                List.of("net-0 tcp:127.0.0.1:8080-:80", "net-0 udp:0.0.0.0:53-:5353"),
                Nic.madeUp(0, null, 1500, ports).ofQemu(0).forwards());
    }

    @Test
    void choosesPreferredOrNewestMachineType() throws IOException {
        String newer =
                "q35    Standard PC (alias of pc-q35-10.0)\npc-q35-10.0  Standard PC\npc-q35-7.2   Standard PC\n";
        String older = "pc-i440fx-6.2  PC\npc-q35-6.1  PC\npc-q35-6.2  PC\npc-q35-4.0.1 PC\n";
        assertEquals("pc-q35-7.2", MachineTypes.choose(newer));
        assertEquals("pc-q35-6.2", MachineTypes.choose(older));
        assertEquals("pc-q35-10.1", MachineTypes.choose("pc-q35-9.2 PC\npc-q35-10.1 PC\n"));
        assertTrue(assertThrows(IOException.class, () -> MachineTypes.choose("pc-q35-6.1  PC\n"))
                .getMessage()
                .contains("older than 6.2"));
        assertEquals(MachineTypes.PREFERRED, MachineTypes.here(), "Debian 12");
        byte[] stream = "QEVM\0\0\0\3\7\0\0\0\12pc-q35-7.2and devices".getBytes(StandardCharsets.ISO_8859_1);
        MachineTypes.requireSame(stream, "pc-q35-7.2");
        String words = assertThrows(MachineException.class, () -> MachineTypes.requireSame(stream, "pc-q35-6.2"))
                .getMessage();
        assertTrue(words.contains("needs the QEMU machine type pc-q35-7.2, but this host uses pc-q35-6.2"), words);
        MachineTypes.requireSame(new byte[3], "pc-q35-6.2");
    }

    /** Another order would change the device addresses and break guests saved by an older version. */
    @Test
    void drivesComeBeforeOtherDevicesAndTheAgentHasAPort() {
        QemuPart plain = QemuPart.of("a", "-device", "a-pci");
        QemuPart drive = QemuPart.of("b", "-device", "b-pci,drive=b").drive(NO_DISK);
        List<String> words = words(new QemuSpec(PLAIN, DIRECTORY, List.of(plain, drive), null, null));
        assertTrue(any(words, "-blockdev", "driver=nbd,node-name=b,"), words::toString);
        assertTrue(words.indexOf("b-pci,drive=b") < words.indexOf("a-pci"), words::toString);
        assertTrue(any(words, "-chardev", "socket,id=agent,path=agent.sock,server=on,wait=off"), words::toString);
        assertTrue(words.toString().contains("name=dev.stardust.agent"), words::toString);
    }
}
