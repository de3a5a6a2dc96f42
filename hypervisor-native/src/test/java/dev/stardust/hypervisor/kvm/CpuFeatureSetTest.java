package dev.stardust.hypervisor.kvm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class CpuFeatureSetTest {
    private static final CpuidLeaf INTEL = CpuidLeaf.of(0, 0x30, 0x756e_6547, 0x6c65_746e, 0x4965_6e69);
    private static final CpuidLeaf AMD = CpuidLeaf.of(0, 0x10, 0x6874_7541, 0x444d_4163, 0x6974_6e65);
    private static final Cpuid FUTURE = everything(INTEL);

    /** A CPU that sets every bit. Each state component takes 256 bytes. */
    private static Cpuid everything(CpuidLeaf vendor) {
        List<CpuidLeaf> leaves = new ArrayList<>(List.of(vendor, CpuidLeaf.of(0x8000_0008, 0x34_3934, -1, 0, -1)));
        for (int function : new int[] {1, 6, 0xa, 0x1d, 0x24, 0x30, 0x4000_0001, 0x8000_0001, 0x8000_0021}) {
            leaves.add(CpuidLeaf.of(function, -1, -1, -1, -1));
        }
        for (int index = 0; index < 20; index++) {
            leaves.add(new CpuidLeaf(7, index, CpuidLeaf.INDEXED, -1, -1, -1, -1));
            leaves.add(
                    index < 2
                            ? new CpuidLeaf(0xd, index, CpuidLeaf.INDEXED, -1, -1, -1, -1)
                            : new CpuidLeaf(0xd, index, CpuidLeaf.INDEXED, 256, 64 + 256 * index, 0, 0));
        }
        return new Cpuid(leaves);
    }

    private static Cpuid without(Cpuid cpu, int function, int index, int eax, int ebx, int ecx, int edx) {
        return cpu.map(leaf ->
                leaf.function() == function && leaf.index() == index ? leaf.masked(~eax, ~ebx, ~ecx, ~edx) : leaf);
    }

    @ParameterizedTest
    @CsvSource({
        "AMX, 7, 0, EDX, 3400000",
        "AMX-FP16 and FRED, 7, 1, EAX, 220000",
        "AMX-COMPLEX and AVX10 and APX, 7, 1, EDX, 280100",
        "tile palettes, 1d, 0, EAX, ffffffff",
        "the state of MPX and AMX and APX, d, 0, EAX, fffffd18",
        "tile data, d, 18, EAX, ffffffff",
        "XFD, d, 1, EAX, fffffff0",
        "supervisor state, d, 1, ECX, ffffffff",
        "shadow stacks, 7, 0, ECX, 80",
        "branch tracking, 7, 0, EDX, 100000",
        "MPX and TSX and SGX, 7, 0, EBX, 4814",
        "VMX and the debug store, 1, 0, ECX, 8034",
        "SVM, 80000001, 0, ECX, 4",
        "performance counters, a, 0, EAX, ffffffff",
        "an unknown subleaf, 7, 3, EAX, ffffffff",
        "an unknown leaf, 30, 0, EBX, ffffffff"
    })
    void aGuestDoesNotSee(String feature, String function, int index, CpuidLeaf.Register register, String bits) {
        CpuidLeaf leaf = CpuTemplate.HOST.applyTo(FUTURE).leaf(Integer.parseUnsignedInt(function, 16), index);
        assertEquals(0, leaf.get(register) & Integer.parseUnsignedInt(bits, 16), feature);
    }

    @Test
    void theXsaveAreaEndsWithTheLastOfferedComponent() {
        assertEquals(
                new CpuidLeaf(0xd, 0, CpuidLeaf.INDEXED, 0x2e7, 2624, 2624, 0),
                CpuTemplate.HOST.applyTo(FUTURE).leaf(0xd, 0));
    }

    @Test
    void theCommonFeaturesKeepAesPcidAndTheMitigations() {
        Cpuid older = without(without(FUTURE, 7, 0, 0, 0, 1 << 16, 0), 0x8000_0008, 0, 4, 0, 0, 0);
        Cpuid guest = FUTURE.limitedTo(FUTURE.features().commonWith(older.features()));
        assertTrue(guest.features()
                .names()
                .containsAll(Set.of("aes", "pcid", "smap", "spec-ctrl", "md-clear", "bhi-ctrl")));
        assertFalse(guest.features().names().contains("la57"));
        assertEquals(0x3030, guest.leaf(0x8000_0008, 0).eax());
    }

    @Test
    void aGuestIsPromisedOnlyTheImmunitiesOfAllHostsAndWarnedOfTheWeaknessOfAny() {
        long meltdownNo = 1;
        long mdsNo = 1 << 5;
        long rrsba = 1 << 19;
        CpuFeatureSet newer = FUTURE.features().withCapabilities(meltdownNo | mdsNo | rrsba);
        CpuFeatureSet older = FUTURE.features().withCapabilities(meltdownNo);
        assertEquals(meltdownNo | rrsba, newer.commonWith(older).capabilities());
    }

    @Test
    void aGuestKeepsTheRemedyThatOnlyOneHostNeeds() {
        CpuFeatureSet immune = FUTURE.features().withCapabilities(1 << 27);
        CpuFeatureSet patched = FUTURE.features().withCapabilities(1 << 28);
        assertEquals(1 << 28, immune.commonWith(patched).capabilities());
        assertEquals(1 << 28, patched.commonWith(immune).capabilities());
        assertEquals(0, patched.commonWith(patched.withCapabilities(0)).capabilities());
    }

    @Test
    void aKernelUpdateThatRemovesOnlyHintsOrDuplicatesStrandsNoGuest() {
        assertNull(FUTURE.missingOn(without(FUTURE, 7, 0, 0, 1 << 9, 0, 1 << 4)));
        assertNull(everything(AMD).missingOn(without(everything(AMD), 7, 0, 0, 0, 0, 1 << 26)));
        assertNotNull(FUTURE.missingOn(without(FUTURE, 7, 0, 0, 0, 0, 1 << 26)));
    }

    @Test
    void laterSubleavesCountOnlyForGuestsWithRecordedFeatures() {
        Cpuid host = without(FUTURE, 7, 1, 1 << 4, 0, 0, 0);
        assertNull(FUTURE.missingOn(host));
        assertEquals("avx-vnni", FUTURE.features().missingOn(host.features()).summary());
    }

    @Test
    void placementAndRestoreAgreeAndTheCommonFeaturesFitEveryHost() {
        Random random = new Random(80);
        int refused = 0;
        for (int round = 0; round < 200; round++) {
            Cpuid all = everything(round % 2 == 0 ? INTEL : AMD);
            Cpuid source = thinned(all, random);
            Cpuid target = thinned(all, random);
            CpuFeatureSet published = source.features().allowed();
            CpuFeatureSet missing = published.missingOn(target.features().allowed());
            assertEquals(
                    missing,
                    source.limitedTo(published).forVcpu(1, 2).features().missingOn(target.features()));
            refused += missing.isEmpty() ? 0 : 1;
            Cpuid portable =
                    source.limitedTo(published.commonWith(target.features())).forVcpu(1, 2);
            assertEquals("", portable.features().missingOn(target.features()).summary());
            assertEquals(published, CpuFeatureSet.parse(published.toString()));
        }
        assertTrue(refused > 20 && refused < 180, "refused: " + refused);
    }

    private static Cpuid thinned(Cpuid cpu, Random random) {
        return without(
                cpu,
                7,
                random.nextInt(3),
                1 << random.nextInt(32),
                1 << random.nextInt(32),
                0,
                1 << random.nextInt(32));
    }

    @Test
    void theStoredFormKeepsWordsOfLaterVersions() {
        String golden = "kvm GenuineIntel 46 1.0.ECX=2020000 99.0.EAX=2 caps=4000000000000000";
        assertEquals(golden, CpuFeatureSet.parse(golden).toString());
        assertEquals(
                "CPUID 99.0.EAX bit 1, aes, its-no, pcid",
                CpuFeatureSet.parse(golden).summary());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "kvm", "kvm a,b 46", "kvm any 7", "kvm any 0 x=", "kvm any 0 x=12345678901234567"})
    void aDamagedTextIsRefused(String text) {
        assertThrows(IllegalArgumentException.class, () -> CpuFeatureSet.parse(text));
    }
}
