package dev.stardust.cluster.stream;

import io.aeron.driver.CongestionControl;
import io.aeron.driver.CongestionControlSupplier;
import io.aeron.driver.DefaultCongestionControlSupplier;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.media.UdpChannel;
import java.net.InetSocketAddress;
import org.agrona.collections.Hashing;
import org.agrona.collections.Long2ObjectHashMap;
import org.agrona.concurrent.NanoClock;
import org.agrona.concurrent.status.CountersManager;

/**
 * Creates the congestion control of each incoming stream, and finds it for the receive endpoint. Loopback has no link
 * to congest, and keeps Aeron's fixed window. Used only by the driver's thread.
 */
final class IncomingFlows implements CongestionControlSupplier {
    private final CongestionControlSupplier fixed = new DefaultCongestionControlSupplier();
    private final Long2ObjectHashMap<IncomingFlow> flows = new Long2ObjectHashMap<>();

    /** Returns null for an unknown stream and for a stream over loopback. */
    IncomingFlow find(int sessionId, int streamId) {
        return flows.get(Hashing.compoundKey(sessionId, streamId));
    }

    @Override
    public CongestionControl newInstance(
            long registrationId,
            UdpChannel channel,
            int streamId,
            int sessionId,
            int termBytes,
            int datagramBytes,
            InetSocketAddress control,
            InetSocketAddress source,
            NanoClock clock,
            MediaDriver.Context context,
            CountersManager counters) {
        if (source.getAddress().isLoopbackAddress()) {
            return fixed.newInstance(
                    registrationId,
                    channel,
                    streamId,
                    sessionId,
                    termBytes,
                    datagramBytes,
                    control,
                    source,
                    clock,
                    context,
                    counters);
        }
        long key = Hashing.compoundKey(sessionId, streamId);
        IncomingFlow flow = new IncomingFlow(
                termBytes, datagramBytes, clock.nanoTime(), closed -> flows.remove(key, (Object) closed));
        flows.put(key, flow);
        return flow;
    }
}
