package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.state.StartSource.ColdBoot;
import dev.stardust.vm.state.StartSource.Origin;
import dev.stardust.vm.state.StartSource.Restore;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

final class StartSourceTest {
    private static final ResolvedSpec VM = ResolvedSpec.builder()
            .name("vm")
            .memoryMib(64)
            .cpus(Cpus.ONE)
            .boot(Boot.TEST_GUEST)
            .disks(List.of())
            .networks(List.of())
            .extras(MachineOptions.NONE)
            .hypervisor(Hypervisor.AUTO)
            .build();
    private static final SavedState SAVED = new SavedState("aa", "bb");
    private static final ResolvedSpec SNAPSHOT = VM.saved(List.of(), List.of(), "aa", "bb");

    private static ResolvedSpec stored(String fields) {
        return Json.read(
                "{\"name\":\"vm\",\"memoryMib\":64,\"cpus\":1,\"disks\":[]" + fields.replace('\'', '"') + "}",
                ResolvedSpec.class);
    }

    @Test
    void decodesStoredFields() {
        String saved = ",'memory':'aa','state':'bb'";
        assertEquals(new ColdBoot(), StartSource.of(stored("")));
        assertEquals(new Restore(SAVED, Origin.OTHER_VM, "s"), StartSource.of(stored(saved + ",'base':'s'")));
        assertEquals(
                new Restore(SAVED, Origin.SAME_VM, "s"), StartSource.of(stored(saved + ",'base':'s','itself':true")));
        assertEquals(
                new Restore(SAVED, Origin.CACHED_BOOT, "key"), StartSource.of(stored(saved + ",'base':'boot:key'")));
    }

    @Test
    void encodesCachedBootInStoredFields() {
        ResolvedSpec cached = VM.booted("key", SNAPSHOT);
        assertEquals(List.of("boot:key", "aa", "bb"), List.of(cached.base(), cached.memory(), cached.state()));
        assertNull(cached.itself());
        assertEquals("key", cached.bootKey());
        assertEquals(VM, cached.asWanted());
        assertEquals(VM, cached.booting());
    }

    @Test
    void restoresSameVmOrCloneOnlyFromSavedMemory() {
        assertEquals(
                new Restore(SAVED, Origin.SAME_VM, "s"),
                StartSource.of(SpecRestore.fromSnapshot(SNAPSHOT, "s", "vm", List.of(), true)));
        assertEquals(
                new Restore(SAVED, Origin.OTHER_VM, "s"),
                StartSource.of(SpecRestore.fromSnapshot(SNAPSHOT, "s", "clone", List.of(), false)));
        ResolvedSpec disksOnly = VM.saved(List.of(), List.of(), null, "bb");
        assertEquals(VM, SpecRestore.fromSnapshot(disksOnly, "s", "vm", List.of(), true));
    }

    @Test
    void incomingMigrationKeepsBaseOfRestoredVm() {
        assertEquals(Optional.empty(), StartSource.incoming(VM, "tag").base());
        assertEquals(
                Optional.of(SAVED),
                StartSource.incoming(VM.booted("key", SNAPSHOT), "tag").base());
    }
}
