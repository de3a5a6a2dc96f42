package dev.stardust.chaos.linux;

import dev.stardust.chaos.Operator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Runs nginx, PostgreSQL, MariaDB and Redis in VMs. {@link ContainersTest} runs them in containers. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(1500)
@ExtendWith(PortableNodes.Pair.class)
class OrdinaryServersTest {
    @ParameterizedTest
    @EnumSource
    void serverServesAndStopsCleanly(Server server, PortableNodes pair) throws Exception {
        // With norandmaps, QEMU translates each program only once.
        server.assertServesAndStopsCleanly(
                new Operator(pair.nodes(), pair.first()),
                "--hypervisor " + PortableNodes.HYPERVISOR + " --args norandmaps --host node-1");
    }
}
