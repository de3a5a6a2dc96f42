package dev.stardust.chaos.linux;

import dev.stardust.chaos.Operator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Runs PostgreSQL in a VM. {@link ContainersTest} runs it and three other servers in containers. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(1500)
@ExtendWith(PortableNodes.Pair.class)
class OrdinaryServersTest {
    @Test
    void postgresServesAndStopsCleanly(PortableNodes pair) throws Exception {
        // With norandmaps, QEMU translates each program only once.
        Server.POSTGRES.assertServesAndStopsCleanly(
                new Operator(pair.nodes(), pair.first()),
                "--hypervisor " + PortableNodes.HYPERVISOR + " --args norandmaps --host node-1");
    }
}
