package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.FastKsm;
import dev.stardust.chaos.Operator;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** With KSM, a guest's RAM is anonymous memory, which snapshots and migrations read in a different way. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(400)
@ExtendWith(PortableNodes.Pair.class)
class PortableKsmTest {
    @Test
    @SuppressWarnings("try")
    void aMergeableGuestKeepsItsMemory(PortableNodes pair) throws Exception {
        Operator operator = new Operator(pair.nodes(), pair.first());
        try (FastKsm ksm = new FastKsm()) {
            operator.out("cluster set ksm on");
            // No other test has this size, so there is no cached boot.
            pair.run(
                            "-d",
                            "--name",
                            "merged",
                            "--host",
                            "node-1",
                            "--memory",
                            "176MiB",
                            "--tmpfs",
                            "/m",
                            "busybox",
                            "sleep",
                            "1000")
                    .ok();
            String sum = pair.shell("merged", "head -c 4194304 /dev/urandom > /m/a; cp /m/a /m/b; md5sum /m/*");
            for (String step : List.of(
                    "gc collect merged",
                    "update merged --memory 304MiB",
                    "migrate merged --to node-2",
                    "clone merged --name merged-copy")) {
                operator.out(step);
                assertEquals(sum, pair.shell("merged", "md5sum /m/*"), step);
                assertTrue(FastKsm.isMergeable(pair.guestProcess("merged")), step);
            }
            assertEquals(sum, pair.shell("merged-copy", "md5sum /m/*"));
            assertTrue(FastKsm.isMergeable(pair.guestProcess("merged-copy")));
        } finally {
            operator.out("cluster set ksm off");
            operator.type("rm --force merged merged-copy");
        }
    }
}
