package dev.stardust.vm.catalog;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import java.util.List;
import org.junit.jupiter.api.Test;

class ImageLoadTest {
    private RegistryState state = RegistryState.EMPTY;

    private void write(Op op) {
        state = state.apply(1, state.index() + 1, new Txn("t" + state.index(), List.of(), List.of(op)))
                .state();
    }

    @Test
    void entryThatAPullWroteAgainIsNotRemoved() {
        ImageLoad load = new ImageLoad("https://example.com/app", "host");
        write(Kind.IMAGE_LOADS.put("disk", load));
        Compare seen = Picture.of(state).unchanged(Kind.IMAGE_LOADS, "disk");
        assertEquals(
                List.of(Kind.IMAGE_LOADS.delete("disk")),
                load.removal(Picture.of(state), "disk", seen).then());

        write(Kind.IMAGE_LOADS.put("disk", load));
        assertEquals(List.of(), load.removal(Picture.of(state), "disk", seen).then());
    }
}
