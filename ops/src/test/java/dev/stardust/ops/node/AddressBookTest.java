package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.membership.HostDirectory;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class AddressBookTest {
    @Test
    void aLeavingHostKeepsItsAddressButIsNotListed() throws IOException {
        HostAddress moved = HostAddress.ofPortBase("127.0.0.2", 7700);
        Op left =
                new Op.Put(HostDirectory.FORMER + "a", new ObjectMapper().writeValueAsString(Map.of("address", moved)));
        KvState state = KvState.EMPTY
                .apply(1, 1, new Txn("t", List.of(), List.of(left)))
                .state();
        AddressBook book = new AddressBook(() -> state);

        assertEquals(Optional.of(moved), book.find("a"));
        assertEquals(Map.of(), book.all());
    }
}
