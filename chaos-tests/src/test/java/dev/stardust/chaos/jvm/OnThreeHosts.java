package dev.stardust.chaos.jvm;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.cluster.background.Background;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** The base of test classes that share a {@link JvmCluster}. Each test starts with three ready hosts without VMs or volumes. */
@Timeout(300)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
abstract class OnThreeHosts {
    /** The fields of a fake Linux VM in a deployment file. */
    static final String VM = "image: " + JvmCluster.LINUX + ", memory: 128MiB, networks: [], ";

    /** Runs a fake Linux VM. Its name, further options and the image follow. */
    static final String RUN = "run -d --net none -m 128MiB --name ";

    JvmCluster cluster;

    /** Uses node-1, which the tests therefore keep running. */
    Operator user;

    /** A class may add hosts. */
    int hosts() {
        return 3;
    }

    @BeforeAll
    void startCluster(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory) throws Exception {
        cluster = JvmCluster.start(directory, hosts());
        user = cluster.operator();
        user.out("cluster set rebalance off");
        for (Member host : cluster.members()) {
            user.out("node label " + host.name() + " rack=" + host.name());
        }
    }

    @AfterEach
    void reset() throws Exception {
        for (Member host : cluster.members()) {
            if (!cluster.runs(host.name())) {
                cluster.startNode(host.name());
            }
        }
        for (Member host : cluster.members()) {
            user.out("node ready " + host.name());
        }
        user.removeEverything();
    }

    @AfterAll
    void stopCluster() {
        if (cluster != null) {
            cluster.close();
        }
    }

    /** Returns the field of a deployment file that prefers a host. */
    static String on(String host) {
        return "placement: {prefer: {rack: " + host + "}}";
    }

    /** Returns the CLI of a new operator, whose prefix is the name of the token. */
    Cli tokenOf(String name, String... grants) throws Exception {
        String token = user.out("token create " + name + " --role operator --prefix " + name + " --format {{.token}}"
                + Stream.of(grants).map(" "::concat).collect(Collectors.joining()));
        Path file = Files.writeString(cluster.directory().resolve(name + ".token"), token);
        return Cli.of(cluster, user.at()).withVariables(Map.of("STARDUST_TOKEN_FILE", file.toString()));
    }

    /** Runs a script in a guest, once it is ready. */
    String shell(String vm, String script) throws Exception {
        user.await("/vms/" + vm, "ready", "true");
        return user.shell(vm, script);
    }

    static <T> Future<T> inBackground(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        Background.shared().run("test", task);
        return task;
    }
}
