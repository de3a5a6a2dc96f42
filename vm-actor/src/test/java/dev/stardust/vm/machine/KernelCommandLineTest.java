package dev.stardust.vm.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.vm.guest.GuestAddresses;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredFile;
import java.util.List;
import org.junit.jupiter.api.Test;

class KernelCommandLineTest {
    private static final String FIRST = "console=ttyS0 quiet loglevel=1 panic=-1 stardust.host=web ";
    private static final StoredFile FILE = new StoredFile("aa", 1, "bb");

    /** Returns the spec of a VM that boots from an image. */
    private static ResolvedSpec spec(StoredFile initrd, String init, String imagesWords, String own, boolean readOnly) {
        return ResolvedSpec.builder()
                .name("web")
                .memoryMib(256)
                .cpus(Cpus.ONE)
                .boot(new Boot(null, null, own, BootSpec.Protocol.AUTO, null))
                .disks(List.of(new ResolvedSpec.Disk("cc", readOnly, DiskLimit.NONE)))
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .hypervisor(Hypervisor.AUTO)
                .linux(new ImageLinux(FILE, initrd, null, "/dev/vda", "ext4", init, imagesWords))
                .build();
    }

    @Test
    void passesVmIdButOmitsItFromBootKey() {
        ResolvedSpec spec = spec(null, "agent", "", "", false);
        assertTrue(KernelCommandLine.of(spec.withId("0123"), null).contains(" stardust.id=0123 "));
        assertEquals(
                KernelCommandLine.withoutIdentity(spec, null),
                KernelCommandLine.withoutIdentity(spec.withId("0123"), null));
    }

    @Test
    void passesRootTypeAndInitToBuiltInInitrd() {
        assertEquals(
                FIRST + "stardust.root=/dev/vda stardust.rootfstype=ext4 stardust.init=agent",
                KernelCommandLine.of(spec(null, "agent", "", "", false), null));
        assertEquals(
                FIRST + "stardust.root=/dev/vda stardust.rootfstype=ext4 stardust.init=/sbin/init stardust.ro"
                        + " stardust.ip=10.0.2.15/24,10.0.2.2,10.0.2.3",
                KernelCommandLine.of(spec(null, "/sbin/init", "", "", true), GuestAddresses.QEMU_ADDRESS));
    }

    @Test
    void runsAgentFirstInInitrdOfImage() {
        assertEquals(
                FIRST + "rdinit=/stardust-agent root=/dev/vda rootfstype=ext4 rw stardust.ip=dhcp",
                KernelCommandLine.of(spec(FILE, "/sbin/init", "", "", false), GuestAddresses.DHCP));
    }

    @Test
    void putsUserParametersLast() {
        String words = KernelCommandLine.of(spec(null, "agent", "nosmt panic=5", "panic=9 debug", false), null);
        assertTrue(words.endsWith(" nosmt panic=5 panic=9 debug"), words);
    }

    @Test
    void userAddressReplacesAssignedAddress() {
        String own = "stardust.ip=192.168.7.2/24,192.168.7.1,192.168.7.1";
        String words = KernelCommandLine.of(spec(null, "agent", "", own, false), GuestAddresses.DHCP);
        assertTrue(words.endsWith(" " + own), words);
        assertFalse(words.contains(GuestAddresses.DHCP), words);
    }

    @Test
    void omitsUnknownValues() {
        ResolvedSpec known = spec(null, "agent", "", "", false);
        ResolvedSpec bare = ResolvedSpec.builder()
                .name("web")
                .memoryMib(256)
                .cpus(Cpus.ONE)
                .boot(known.boot())
                .disks(known.disks())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .hypervisor(Hypervisor.AUTO)
                .linux(new ImageLinux(FILE, null, null, "/dev/vda", null, null, null))
                .build();
        assertEquals(FIRST + "stardust.root=/dev/vda", KernelCommandLine.of(bare, null));
    }
}
