package dev.stardust.vm.host.lifecycle;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.SharedMount;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.List;
import org.junit.jupiter.api.Test;

class SpecRequestTest {
    private static final VolumeMount DATA = new VolumeMount("data", "/data", false, 0);
    private static final VolumeMount SAVED = DATA.now("0".repeat(64));

    private static ResolvedSpec vm(MachineOptions.Builder extras) {
        return ResolvedSpec.builder()
                .name("vm")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(extras.build())
                .hypervisor(Hypervisor.AUTO)
                .build();
    }

    private static MachineOptions.Builder mounting(VolumeMount... volumes) {
        return MachineOptions.builder().volumes(List.of(volumes));
    }

    private static SpecRequest restoreTo(VolumeMount... volumes) {
        return new SpecRequest(vm(mounting(volumes)), true, false);
    }

    @Test
    void aRestoreThatReplacesAllWritesPowersTheGuestOff() {
        VolumeMount assets = new VolumeMount("assets", "/assets", true, 0);

        assertFalse(restoreTo(SAVED).stopsGracefully(vm(mounting(DATA))));
        assertFalse(restoreTo(SAVED, assets).stopsGracefully(vm(mounting(DATA, assets))));
    }

    @Test
    void aGuestShutsDownIfOneOfItsVolumesKeepsItsData() {
        VolumeMount attachedLater = new VolumeMount("logs", "/logs", false, 0);
        VolumeMount readOnlyThen = new VolumeMount("data", "/data", true, 0).now(SAVED.content());

        assertTrue(restoreTo(DATA).stopsGracefully(vm(mounting(DATA))), "a reset");
        assertTrue(restoreTo(SAVED).stopsGracefully(vm(mounting(DATA, attachedLater))));
        assertTrue(restoreTo(readOnlyThen).stopsGracefully(vm(mounting(DATA))));
        assertTrue(new SpecRequest(vm(mounting(SAVED)), false, true).stopsGracefully(vm(mounting(SAVED))), "a restart");
    }

    @Test
    void aGuestShutsDownIfItWritesOutsideItsDisks() {
        BindMount directory = new BindMount("/srv", "/srv", false, true, true);
        SharedMount shared = new SharedMount("uploads", "server", "/uploads", null, false, false);

        assertTrue(restoreTo(SAVED).stopsGracefully(vm(mounting(DATA).folders(List.of(directory)))));
        assertTrue(
                restoreTo(SAVED).stopsGracefully(vm(mounting(DATA).build().withShares(List.of(shared)).toBuilder())));
    }
}
