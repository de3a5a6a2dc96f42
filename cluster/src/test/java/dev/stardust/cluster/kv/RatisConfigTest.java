package dev.stardust.cluster.kv;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.proto.RaftProtos;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RatisConfigTest {
    private final UUID group = UUID.randomUUID();

    @TempDir
    private Path directory;

    @Test
    void onlyAPeerThatIsAloneElectsItselfAtOnce() throws IOException {
        RaftSettings first = RaftSettings.first("a", "127.0.0.1:1", group, directory);
        RaftSettings joining = RaftSettings.joining("a", "127.0.0.1:1", group, directory);
        long usualMs = first.electionTimeoutMs();
        assertTrue(firstElectionMs(first) < usualMs);
        assertEquals(usualMs, firstElectionMs(joining));

        store("a");
        assertTrue(firstElectionMs(joining.existing()) < usualMs);

        store("a", "b");
        assertEquals(usualMs, firstElectionMs(joining.existing()));
        assertEquals(usualMs, firstElectionMs(first));
    }

    /** Ratis has one setting for both times, and no accessors for the values that it has read. */
    @Test
    void waitAfterALostMajorityIsShorterThanThePauseThatDeposesALeader() throws Exception {
        try (TestPeers peers = new TestPeers(directory, 1_000, 30_000)) {
            RaftSettings settings = peers.first("a");
            RaftServerSupervisor host = peers.start(settings).host();
            TimeDuration wait = (TimeDuration) field(host.division().orElseThrow(), "leaderStepDownWaitTime");
            assertEquals(4 * settings.electionTimeoutMs(), wait.toLong(TimeUnit.MILLISECONDS));

            // The handler is a lambda that has captured the limits for closing the server and for stepping down.
            Object handler = field(field(host.server(), "pauseMonitor"), "handler");
            List<Long> limitsS = new ArrayList<>();
            for (Field captured : handler.getClass().getDeclaredFields()) {
                if (field(handler, captured.getName()) instanceof TimeDuration limit) {
                    limitsS.add(limit.toLong(TimeUnit.SECONDS));
                }
            }
            assertEquals(10, Collections.min(limitsS));
        }
    }

    private static Object field(Object owner, String name) throws ReflectiveOperationException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(owner);
    }

    private static long firstElectionMs(RaftSettings settings) {
        return RaftServerConfigKeys.Rpc.firstElectionTimeoutMin(RatisConfig.of(settings))
                .toLong(TimeUnit.MILLISECONDS);
    }

    private void store(String... peers) throws IOException {
        var configuration = RaftProtos.RaftConfigurationProto.newBuilder();
        for (String peer : peers) {
            configuration.addPeers(RaftProtos.RaftPeerProto.newBuilder().setId(ByteString.copyFromUtf8(peer)));
        }
        Files.write(
                Files.createDirectories(directory.resolve(group + "/current")).resolve("raft-meta.conf"),
                RaftProtos.LogEntryProto.newBuilder()
                        .setConfigurationEntry(configuration)
                        .build()
                        .toByteArray());
    }
}
