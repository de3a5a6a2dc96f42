package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class KernelHandoverTest {
    @ParameterizedTest
    @CsvSource({
        "EIP=0000fff0, 60000010, 16, true",
        "EIP=000c0123, 00000011, 256, true",
        "EIP=0efe1234, 00000011, 256, true",
        "EIP=7efe1234, 00000011, 65536, true",
        "EIP=00100000, 00000011, 16, false",
        "EIP=01000000, 00000011, 65536, false",
        "EIP=c1000000, 80000011, 256, false",
        "RIP=ffffffff81000000, 80050033, 256, false",
        "EIP=nonsense, 00000011, 256, false"
    })
    void distinguishesFirmwareFromKernelByInstructionPointer(String at, String cr0, int memoryMib, boolean firmware) {
        assertEquals(
                firmware, KernelHandover.isFirmware(at + " EFL=00000002\r\nCR0=" + cr0 + " CR2=00000000", memoryMib));
    }
}
