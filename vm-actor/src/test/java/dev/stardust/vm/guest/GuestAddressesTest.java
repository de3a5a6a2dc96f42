package dev.stardust.vm.guest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.ResolvedSpec.Nic;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

final class GuestAddressesTest {
    private static final Nic NAT = new Nic(null, null, 1500, 0, List.of(), null);

    private static ResolvedSpec vm(String id, Nic... nics) {
        return ResolvedSpec.builder()
                .name("web")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of(nics))
                .extras(MachineOptions.NONE)
                .spread("")
                .hypervisor(Hypervisor.AUTO)
                .build()
                .withId(id);
    }

    @Test
    void natInterfacesGetUniqueMacsAndKeepIpAddress() {
        GuestAddresses network = GuestAddresses.NONE.withUserNetworks(vm("a", NAT, NAT));
        assertEquals(2, Set.copyOf(network.macs()).size());
        assertNull(network.address());
        assertNotEquals(network.macs().get(0), GuestAddresses.userMac(vm("b", NAT), 0));
    }

    @Test
    void keepsExplicitMacAndMacOfVmWithoutId() {
        Nic chosen = new Nic(null, "02:00:00:00:00:07", 1500, 0, List.of(), null);
        assertEquals(chosen.mac(), GuestAddresses.userMac(vm("a", chosen), 0));
        assertEquals("02:53:44:00:00:00", GuestAddresses.userMac(vm(null, NAT), 0));
    }

    @Test
    void doesNotGiveBridgedMacToPrecedingNatInterface() {
        ResolvedSpec spec = vm("a", NAT, new Nic("br0", null, 1500, 0, List.of(), null));
        GuestAddresses ofHost = new GuestAddresses(List.of("02:00:00:00:00:08"), GuestAddresses.DHCP);
        assertEquals(
                new GuestAddresses(
                        List.of(GuestAddresses.userMac(spec, 0), "02:00:00:00:00:08"),
                        GuestAddresses.QEMU_ADDRESS,
                        Map.of("02:00:00:00:00:08", GuestAddresses.DHCP)),
                ofHost.withUserNetworks(spec));
        assertEquals(
                List.of(GuestAddresses.userMac(spec, 0)),
                ofHost.withUserNetworks(spec).userMacs());
        assertEquals(List.of(), ofHost.userMacs());
    }
}
