package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.spec.driver.Accelerator;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class QemuSupportTest {
    @ParameterizedTest
    @CsvSource({
        "Linux,amd64,TCG",
        "Mac OS X,x86_64,HVF",
        "Mac OS X,aarch64,TCG",
        "Windows 11,amd64,WHPX",
        "Windows 11,aarch64,TCG"
    })
    void eachSystemHasItsAccelerator(String system, String processor, Accelerator best) {
        assertEquals(best, QemuSupport.best(HostSystem.named(system), processor, false));
    }
}
