package dev.stardust.migration.worker;

import com.github.luben.zstd.Zstd;
import com.github.luben.zstd.ZstdException;
import dev.stardust.migration.page.PageApplier;
import dev.stardust.migration.page.PageFrameException;

/** Compresses the device state, which crosses the link while the guest is paused. QEMU's has about 500 KB. */
final class CompressedState {
    private CompressedState() {}

    static byte[] compress(byte[] state) {
        return Zstd.compress(state, 1);
    }

    static byte[] decompress(byte[] compressed) {
        try {
            long size = Zstd.getFrameContentSize(compressed);
            if (size < 0 || size > PageApplier.MAX_STATE_BYTES) {
                throw new PageFrameException("the compressed device state has an invalid size");
            }
            return Zstd.decompress(compressed, (int) size);
        } catch (ZstdException e) {
            throw new PageFrameException("the device state is not valid zstd: " + e.getMessage());
        }
    }
}
