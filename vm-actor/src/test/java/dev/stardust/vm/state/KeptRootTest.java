package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

class KeptRootTest {
    @Test
    void vmOnAFlatCopyKeepsItWithAKernelThatHasErofs() {
        ImageBoot boot = new ImageBoot(null, null, ImageBoot.WHOLE_DISK, ImageBoot.LAYERS, ImageBoot.AGENT, "", null);
        ImageEntry image = new ImageEntry("layered", 1, "", boot).withFlat(new StoredFile("flat", 1, ""));
        KernelEntry kernel = new KernelEntry("1", null, null, "");
        ResolvedSpec.Sizes sizes = (manifest, bytes) -> manifest;

        assertEquals(image.asFlat(), new SpecResolver.KeptRoot("flat", sizes).mountable(image, kernel));
        assertEquals(image, new SpecResolver.KeptRoot("another image", sizes).mountable(image, kernel));
    }
}
