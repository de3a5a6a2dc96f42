package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import java.util.List;
import org.junit.jupiter.api.Test;

class ImageLoadTest {
    private KvState state = KvState.EMPTY;

    private void write(Op op) {
        state = state.apply(1, state.index() + 1, new Txn("t" + state.index(), List.of(), List.of(op)))
                .state();
    }

    @Test
    void entryThatAPullWroteAgainIsNotRemoved() {
        ImageLoad load = new ImageLoad("https://example.com/app", "host");
        write(Kind.IMAGE_LOADS.put("disk", load));
        Compare seen = ClusterState.of(state).unchanged(Kind.IMAGE_LOADS, "disk");
        assertEquals(
                List.of(Kind.IMAGE_LOADS.delete("disk")),
                load.removal(ClusterState.of(state), "disk", seen).then());

        write(Kind.IMAGE_LOADS.put("disk", load));
        assertEquals(
                List.of(), load.removal(ClusterState.of(state), "disk", seen).then());
    }
}
