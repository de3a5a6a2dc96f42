package dev.stardust.chunk.format;

import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.Sha256;
import java.util.List;

/** A converted layer, apart from any disk. The ids are as in {@link LayerTable.Layer}, and have been verified. */
record StoredLayer(Manifest extents, String diffId, String context) {
    /** Returns the context of a layer that depends on the layers with these diff ids. */
    static String contextOf(List<String> lower) {
        return Sha256.of(String.join(" ", lower));
    }
}
