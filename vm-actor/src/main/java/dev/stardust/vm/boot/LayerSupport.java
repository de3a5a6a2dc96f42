package dev.stardust.vm.boot;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.SeekingTar;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.vm.state.KernelEntry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;

/** Determines from a kernel's modules whether it can mount a layered root. */
public final class LayerSupport {
    private static final Pattern MODULE = Pattern.compile("/(erofs|overlay)\\.ko");
    private static final int MAX_LIST_BYTES = 8 << 20;
    /** By the manifest of the modules, whose content never changes. */
    private static final Map<String, Boolean> RESULTS = new ConcurrentHashMap<>();

    private LayerSupport() {}

    /** Returns whether the kernel has erofs and overlay. Without its modules that is unknown, so it is false. Blocks. */
    public static boolean of(KernelEntry kernel, ChunkTier chunks) throws IOException {
        if (kernel.modules() == null) {
            return false;
        }
        String id = kernel.modules().manifest();
        if (!RESULTS.containsKey(id)) {
            RESULTS.put(id, scan(ManifestFiles.fetch(chunks, ChunkId.ofHex(id)), chunks));
        }
        return RESULTS.get(id);
    }

    private static boolean scan(Manifest modules, ChunkTier chunks) throws IOException {
        Set<String> found = new HashSet<>();
        try (SeekingTar tar = SeekingTar.of(modules, chunks)) {
            for (TarArchiveEntry entry = tar.next(); entry != null && found.size() < 2; entry = tar.next()) {
                String names = entry.getName().endsWith("/modules.builtin")
                        ? new String(tar.content().readNBytes(MAX_LIST_BYTES), StandardCharsets.ISO_8859_1)
                        : entry.getName();
                MODULE.matcher(names).results().forEach(module -> found.add(module.group(1)));
            }
        }
        return found.size() == 2;
    }
}
