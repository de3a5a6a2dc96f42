package dev.stardust.chaos.jvm;

import dev.stardust.chaos.Operator;
import dev.stardust.chaos.linux.ContainerArchive;
import dev.stardust.chaos.linux.ContainerRequirements;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Runs the {@link DriverContract} on containers. */
@Tag("soak")
@Timeout(600)
class ContainerDriverTest {
    @Test
    void containersKeepTheContract(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory) throws Exception {
        ContainerRequirements.assumeContainers();
        try (JvmCluster cluster = new JvmCluster(directory).withRealGuests()) {
            int ports = LocalCluster.freePortBase(2);
            cluster.add(1, ports);
            cluster.add(2, ports);
            cluster.form(Operator.LIMIT_MS);
            cluster.operator()
                    .out("image import --name box " + ContainerArchive.write(directory.resolve("box.tar"), "{}"));

            new DriverContract(cluster.operator(), "runtime: container", "box").checkLinux();
        }
    }
}
