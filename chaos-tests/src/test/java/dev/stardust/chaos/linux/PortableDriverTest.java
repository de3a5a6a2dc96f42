package dev.stardust.chaos.linux;

import dev.stardust.chaos.Operator;
import dev.stardust.chaos.jvm.DriverContract;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Runs the {@link DriverContract} on this host's hypervisor. */
@Tag("linux-portable")
@ExtendWith(PortableNodes.Pair.class)
class PortableDriverTest {
    @Test
    void vmsKeepTheContract(PortableNodes pair) throws Exception {
        DriverContract contract = new DriverContract(
                new Operator(pair.nodes(), pair.first()), "hypervisor: " + PortableNodes.HYPERVISOR, "busybox");
        contract.checkLinux();
        contract.checkTestGuest();
    }
}
