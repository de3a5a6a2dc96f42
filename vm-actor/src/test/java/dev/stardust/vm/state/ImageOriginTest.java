package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.manifest.Sha256;
import org.junit.jupiter.api.Test;

class ImageOriginTest {
    @Test
    void anArchiveOfAUserIsNoComposeBuild() {
        assertTrue(new ImageOrigin(ImageOrigin.BUILT_SOURCE.formatted(Sha256.of("a"), Sha256.of("b")), "", null, null)
                .wasBuilt());
        assertFalse(new ImageOrigin("build-20270109-12.tar", "", null, null).wasBuilt());
    }
}
