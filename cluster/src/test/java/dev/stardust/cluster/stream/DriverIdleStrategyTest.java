package dev.stardust.cluster.stream;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.DatagramSocket;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class DriverIdleStrategyTest {
    private final AtomicLong nowNs = new AtomicLong();
    private final StreamActivity activity = new StreamActivity(nowNs::get);
    private final DriverIdleStrategy idle = new DriverIdleStrategy(activity, () -> false, () -> {});

    private void pass(long ms) {
        nowNs.addAndGet(TimeUnit.MILLISECONDS.toNanos(ms));
    }

    @Test
    void dataAndAnnouncementsCountAsActivityButHeartbeatsDoNot() {
        idle.idle(4 * 32);
        assertFalse(activity.isActive());
        idle.idle(4096);
        assertTrue(activity.isActive());
        pass(StreamActivity.AFTER_DATA_MS);
        assertFalse(activity.isActive());

        idle.expectWork();
        idle.idle(4096);
        pass(StreamActivity.AFTER_DATA_MS);
        assertTrue(activity.isActive(), "data must not shorten the time that was announced");
    }

    @Test
    void activityEndsASleep() throws Exception {
        Thread sleeper = new Thread(() -> activity.sleepWhileInactive(TimeUnit.DAYS.toMillis(1)));
        sleeper.setDaemon(true);
        sleeper.start();
        eventually(() -> assertTrue(sleeper.getState() == Thread.State.TIMED_WAITING));
        activity.expect(1);
        sleeper.join(60_000);
        assertFalse(sleeper.isAlive());
    }

    @Test
    void aDriverWithAnUnusedStreamSleepsUntilItsNodeSendsOrAWorkerConnects(@TempDir Path directory) throws Exception {
        String endpoint;
        try (DatagramSocket free = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            endpoint = "127.0.0.1:" + free.getLocalPort();
        }
        try (AeronDriver driver =
                        AeronDriver.start(directory, StreamTransport.DEFAULT_MTU_BYTES, SocketOptions.NONE, activity);
                StreamTransport node = driver.connect(endpoint);
                StreamReceiver receiver = node.openReceiver();
                StreamSender sender = node.openSender(receiver.session())) {
            sender.awaitConnected(60_000);
            pass(StreamActivity.AFTER_OPENING_MS);
            Thread.sleep(300); // Lets heartbeats pass.
            assertFalse(activity.isActive());

            sender.send(new UnsafeBuffer(new byte[8]), 0, 8, 60_000);
            assertTrue(activity.isActive());
            pass(StreamActivity.AFTER_DATA_MS);
            eventually(() -> assertTrue(receiver.poll((buffer, offset, length) -> true, 1) == 1));
            assertEquals(0, receiver.refused());

            try (StreamTransport worker = StreamTransport.connectBriefly(directory, endpoint)) {
                worker.openReceiver().close();
                eventually(() -> assertTrue(activity.isActive()));
            }
        }
    }
}
