package dev.stardust.vm.start;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Extras;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BootFilesTest {
    @TempDir
    Path folder;

    @Test
    void copiesBiosIntoVmDirectory() throws IOException {
        Boot bios = new Boot(null, null, null, BootSpec.Protocol.BIOS, null);
        Extras withCd = Extras.NONE.withCd("ab12");
        ResolvedSpec spec =
                new ResolvedSpec("pc", 64, Cpus.ONE, bios, List.of(), List.of(), withCd, null, null, null, false, null);
        Boot started = new BootFiles(folder, null).prepare(spec, folder, null);
        Path copy = folder.resolve("BIOS");
        assertEquals(bios.withFiles(copy.toString(), null), started);
        assertEquals(-1, Files.mismatch(Path.of("/usr/share/seabios/bios-256k.bin"), copy));
    }
}
