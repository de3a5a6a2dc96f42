package dev.stardust.vm.platform;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.worker.qemu.QemuSupport;
import java.io.IOException;
import java.nio.file.Files;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class ProgramsTest {
    @Test
    void findsProgramOnThePath() throws IOException {
        assertTrue(Files.isExecutable(Programs.require("sh", "dash")));
    }

    @Test
    void missingProgramErrorNamesItsPackage() {
        assertEquals(Optional.empty(), Programs.find("no-such-program"));
        var missing = assertThrows(IOException.class, () -> Programs.require("no-such-program", "no-such-package"));
        assertTrue(missing.getMessage().startsWith("cannot find no-such-program in ["), missing::getMessage);
        assertTrue(missing.getMessage().endsWith("install the package no-such-package"), missing::getMessage);
    }

    @Test
    void usesRequestedAcceleratorOrKvmIfItRunsLinux() {
        assertEquals(Accelerator.TCG, QemuSupport.find(Accelerator.TCG, true).accelerator());
        assertEquals(Accelerator.KVM, QemuSupport.find(null, true).accelerator());
        assertEquals(Accelerator.TCG, QemuSupport.find(null, false).accelerator());
    }
}
