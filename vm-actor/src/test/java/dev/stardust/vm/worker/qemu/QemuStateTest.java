package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.vm.spec.driver.Accelerator;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;

class QemuStateTest {
    private static final QemuState KIND = new QemuState(16, 2, Accelerator.TCG);
    private static final byte[] STREAM = "123456789".getBytes(StandardCharsets.US_ASCII);

    /**
     * The format documented in docs/internals/formats-vmm.md. The checksum is the published CRC32C test vector for
     * these bytes.
     */
    private static final String GOLDEN =
            "53445153 01000000 10000000 02000000 01000000 09000000 839206e3 313233343536373839";

    private static byte[] golden() {
        return HexFormat.of().parseHex(GOLDEN.replace(" ", ""));
    }

    @Test
    void aStateIsWrittenAsDocumentedAndReadBack() {
        assertEquals(
                GOLDEN.replace(" ", ""),
                HexFormat.of().formatHex(KIND.seal(STREAM).bytes()));
        assertArrayEquals(STREAM, KIND.open(new MachineState(golden())));
    }

    @Test
    void rejectsEveryBitFlipAndTruncation() {
        for (int bit = 0; bit < golden().length * Byte.SIZE; bit++) {
            byte[] damaged = golden();
            damaged[bit / Byte.SIZE] ^= (byte) (1 << (bit % Byte.SIZE));
            refused(KIND, damaged);
        }
        for (int length = 0; length < golden().length; length++) {
            refused(KIND, Arrays.copyOf(golden(), length));
        }
        refused(KIND, Arrays.copyOf(golden(), golden().length + 1));
    }

    @Test
    void rejectsStateOfAnotherMachineWithAReason() {
        assertEquals(
                "the saved machine state was created on qemu/tcg, but this host uses qemu/kvm: start the VM"
                        + " on a host that has qemu/tcg",
                refused(new QemuState(16, 2, Accelerator.KVM), golden()));
        assertTrue(refused(new QemuState(32, 2, Accelerator.TCG), golden()).contains("16 MiB and 2 vCPUs"));
        assertTrue(refused(new QemuState(16, 1, Accelerator.TCG), golden()).contains("this VM has 16 MiB and 1 vCPUs"));
        byte[] newer = golden();
        newer[16] = 77;
        assertTrue(refused(KIND, newer).contains("created on qemu/accelerator-77,"), refused(KIND, newer));
    }

    private static String refused(QemuState kind, byte[] state) {
        return assertThrows(MachineException.class, () -> kind.open(new MachineState(state)))
                .getMessage();
    }
}
