package dev.stardust.vm.snapshot;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import java.util.BitSet;
import org.junit.jupiter.api.Test;

class ParentMemoryTest {
    /** Each letter is a chunk that fills half a window, and each dot is a hole. */
    private static Manifest memory(String halves) {
        Manifest.Builder all = Manifest.builder((long) halves.length() << 15);
        for (int i = 0; i < halves.length(); i++) {
            if (halves.charAt(i) != '.') {
                all.add((long) i << 15, 1 << 15, new ChunkId(halves.charAt(i), 0, 0, 0));
            }
        }
        return all.build();
    }

    @Test
    void changedWindowsReplaceOrClearTheParentsChunks() {
        ParentMemory parent = new ParentMemory("", memory("..abcdefg..."));
        BitSet windows = BitSet.valueOf(new long[] {0b101101});
        assertEquals(memory(".XabY...g.Z."), parent.patched(windows, memory(".X..Y.....Z.")));
    }
}
