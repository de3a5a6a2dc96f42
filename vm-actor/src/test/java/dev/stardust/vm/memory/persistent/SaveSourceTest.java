package dev.stardust.vm.memory.persistent;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.worker.save.BootState;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SaveSourceTest {
    private static final MemoryEntry NEW = new MemoryEntry("id", "key", null, null, null, null, null, Map.of());
    private static final MemoryEntry ON_A = NEW.saved(new MemoryEntry.Head("a", 10));

    private static StoredSave save(long sequence) {
        return new StoredSave("manifest-" + sequence, "key", sequence, null);
    }

    private static BootState.Kind state(SaveSource source) {
        return ((SaveSource.Empty) source).state().kind();
    }

    @Test
    void aNewVmIgnoresTheFileOfAnEarlierOne() {
        assertEquals(BootState.Kind.EMPTY, state(SaveSource.of(NEW, null, "a", true)));
        assertEquals(new SaveSource.Stored(save(3)), SaveSource.of(NEW, save(3), "a", true));
    }

    @Test
    void aCloneKeepsItsOwnFileUntilARollback() {
        assertEquals(new SaveSource.Local(), SaveSource.of(ON_A, save(3), "a", true));
        assertEquals(new SaveSource.Stored(save(5)), SaveSource.of(ON_A.withNext(save(5)), save(3), "a", true));
    }

    @Test
    void deletingTheFileDoesNotBringBackAnOlderCopy() {
        assertEquals(BootState.Kind.REJECTED, state(SaveSource.of(ON_A.withReplica(save(9)), save(3), "a", false)));
    }

    @Test
    void anotherHostUsesTheNewestCopy() {
        assertEquals(new SaveSource.Stored(save(3), true), SaveSource.of(ON_A, save(3), "b", false));
        StoredSave unverified = new StoredSave("manifest", "key", 11, MemoryHost.UNVERIFIED);
        assertEquals(BootState.Kind.LOST, state(SaveSource.of(ON_A, unverified, "b", false)));
        MemoryEntry replicated = ON_A.withReplica(save(9));
        assertEquals(new SaveSource.Stored(save(9)), SaveSource.of(replicated, save(3), "b", false));
        assertEquals(new SaveSource.Stored(save(10)), SaveSource.of(replicated, save(10), "b", false));
        assertEquals(BootState.Kind.LOST, state(SaveSource.of(ON_A, StoredSave.EMPTY, "b", false)));
    }

    @Test
    void entriesKeepTheirStoredForm() {
        String json =
                "{'vmId':'id','key':'key','head':{'host':'b','sequence':11},'formerHead':{'host':'a','sequence':10},'next':{'sequence':0},"
                        + "'checkpoints':{'c':{'save':{'manifest':'manifest-3','key':'key','sequence':3},'made':'now'}}}";
        assertEquals(
                ON_A.saved(new MemoryEntry.Head("b", 11))
                        .withNext(StoredSave.EMPTY)
                        .withCheckpoint("c", new MemoryEntry.Checkpoint(save(3), "now", null)),
                Json.read(json.replace('\'', '"'), MemoryEntry.class));
    }
}
