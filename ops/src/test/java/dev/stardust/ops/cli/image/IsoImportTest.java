package dev.stardust.ops.cli.image;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

class IsoImportTest {

    @Test
    void derivesTheImageNameFromTheIsoFileName() {
        assertEquals("debian-12-9-0-amd64-netinst", IsoImport.nameOf(Path.of("/x/debian-12.9.0-amd64-netinst.iso")));
        assertEquals("small-disc", IsoImport.nameOf(Path.of("Small Disc.ISO")));
        assertEquals("iso", IsoImport.nameOf(Path.of("...iso")));
    }

    @Property(seed = "1")
    void derivedIsoNamesAreAlwaysValid(@ForAll String file) {
        String name = IsoImport.nameOf(Path.of(file.replace('/', '-').replace('\0', '-') + ".iso"));
        assertTrue(name.matches("[a-z0-9-]{1,40}"), name);
    }
}
